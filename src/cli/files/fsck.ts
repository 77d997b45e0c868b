import { pushAll } from '../../base/arrays.ts'
import { hasCode } from '../../base/errors.ts'
import type { CheckedBlock, CheckedFile } from '../../dht/index.ts'
import type { MeshOperations } from '../../node/control.ts'
import { EXIT_FAILED } from '../terminal/error-report.ts'
import { StatusLine } from '../terminal/status-line.ts'
import { colors, print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes } from '../../base/units.ts'
import type { FileContext } from './file-context.ts'

export interface FsckOptions {
  /** Lists healthy files, too. */
  files?: boolean
  /** Lists every partition of the files that are shown. */
  blocks?: boolean
  /** Lists the holders of each partition, too. */
  locations?: boolean
}

export interface FsckSums {
  files: number
  /** Files that are not healthy. */
  bad: number
  partitions: number
  sizeBytes: number
  /**
   * This and the next two count partitions. `corrupt` counts bad replicas, and `inDoubt` replicas on unresponsive
   * peers.
   */
  underReplicated: number
  missing: number
  short: number
  corrupt: number
  inDoubt: number
}

/**
 * `healthy`: fully replicated. `degraded`: under-replicated, but all data is readable. `damaged`: some partition has no
 * live replica.
 */
export type Verdict = 'healthy' | 'degraded' | 'damaged'

/** Files between two updates of the progress line. */
const SHOW_EVERY_FILES = 500
/** How many unhealthy files are explained by partition, unless all partitions were asked for. */
const EXPLAINED_MAX = 200

/**
 * `shoal fs fsck`. It pages through the namespace, so it does not block other requests. Exits with 0 only if everything
 * is healthy.
 */
export async function fsck(
  path = '/',
  options: FsckOptions,
  { mesh, json, signal, reading }: FileContext,
): Promise<void> {
  using line = new StatusLine()
  const sums = noSums()
  const reported: CheckedFile[] = []
  const unheard = unresponsivePeers(mesh, signal)
  // If the check fails too, only its error is reported.
  unheard.catch(() => {})
  const onChecked = (): void => {
    if (sums.files % SHOW_EVERY_FILES === 0) line.show(`${path}: ${counted(sums.files, 'file')} checked …`)
  }
  for await (const file of checkFiles(mesh, path, { ...options, read: reading, sums, onChecked })) {
    if (json) {
      reported.push(file)
      continue
    }
    line[Symbol.dispose]()
    for (const text of describeChecked(file, options)) print(text)
  }
  line[Symbol.dispose]()
  const verdict = verdictOf(sums)
  const silent = await unheard
  if (json) printJson({ path, verdict, sums, unheard: silent, files: reported })
  else print(describeSums(path, sums, silent))
  if (verdict !== 'healthy') process.exitCode = EXIT_FAILED
}

/** The report as text, for the REPL. */
export async function fsckText(mesh: MeshOperations, path: string, signal: AbortSignal): Promise<string> {
  const sums = noSums()
  const lines: string[] = []
  for await (const file of checkFiles(mesh, path, { read: { signal }, sums }))
    pushAll(lines, describeChecked(file, {}))
  return [...lines, describeSums(path, sums, await unresponsivePeers(mesh, signal))].join('\n')
}

type ReadOptions = FileContext['reading']

interface CheckOptions extends FsckOptions {
  read: ReadOptions
  /** Updated during the walk. */
  sums: FsckSums
  onChecked?: () => void
}

/** Yields the unhealthy files, or all on request. The first `EXPLAINED_MAX` unhealthy ones include their partitions. */
async function* checkFiles(
  mesh: MeshOperations,
  path: string,
  { files, blocks, locations, read, sums, onChecked }: CheckOptions,
): AsyncGenerator<CheckedFile, void> {
  const named = blocks === true || locations === true
  for await (const file of mesh.fs.fsck(path, { ...read, ...(named && { blocks: true }) })) {
    add(sums, file)
    onChecked?.()
    const isBad = verdictOf(file) !== 'healthy'
    if (isBad) sums.bad++
    else if (files !== true && !named) continue
    const explains = isBad && !named && sums.bad <= EXPLAINED_MAX
    yield explains ? ((await blocksOf(mesh, file.path, read)) ?? file) : file
  }
}

/** Reads one file with its partitions; undefined when it was removed meanwhile. */
async function blocksOf(
  mesh: MeshOperations,
  path: string,
  read: ReadOptions,
): Promise<CheckedFile | undefined> {
  try {
    for await (const file of mesh.fs.fsck(path, { ...read, blocks: true })) return file
  } catch (error) {
    if (!hasCode(error, 'NOT_FOUND')) throw error
  }
  return undefined
}

/** Live peers that did not report their bad replicas. */
async function unresponsivePeers(mesh: MeshOperations, signal: AbortSignal): Promise<string[]> {
  const { peers } = await mesh.fs.blockHealth({ signal })
  return peers.flatMap(({ name, health }) => (health === undefined ? [name] : []))
}

export function noSums(): FsckSums {
  return {
    files: 0,
    bad: 0,
    partitions: 0,
    sizeBytes: 0,
    underReplicated: 0,
    missing: 0,
    short: 0,
    corrupt: 0,
    inDoubt: 0,
  }
}

export function add(sums: FsckSums, file: CheckedFile): void {
  sums.files++
  for (const key of ['partitions', 'sizeBytes', 'underReplicated', 'missing', 'short', 'corrupt'] as const)
    sums[key] += file[key]
  // Every peer sets it, but the released type has it as optional.
  sums.inDoubt += file.inDoubt ?? 0
}

export function verdictOf(
  found: Pick<FsckSums, 'underReplicated' | 'missing' | 'short' | 'corrupt'>,
): Verdict {
  if (found.missing > 0) return 'damaged'
  return found.underReplicated + found.short + found.corrupt > 0 ? 'degraded' : 'healthy'
}

/** One line for the file, and one for each unhealthy partition, or for every partition on request. */
export function describeChecked(file: CheckedFile, options: FsckOptions): string[] {
  const { path, sizeBytes, partitions, replication, blocks = [] } = file
  const size = `${humanBytes(sizeBytes)} in ${counted(partitions, 'partition')}, ×${replication}`
  const lines = [`${path}: ${[...problemsOf(file), size].join(', ')}`]
  const showsAll = options.blocks === true || options.locations === true
  for (const block of blocks) {
    if (showsAll || !isHealthy(block)) lines.push(`  ${describeBlock(block, options)}`)
  }
  return lines
}

function problemsOf({ missing, underReplicated, short, corrupt, inDoubt = 0 }: CheckedFile): string[] {
  const { red, yellow, green } = colors
  const problems: string[] = []
  if (missing > 0) problems.push(red(`${counted(missing, 'partition')} MISSING`))
  if (underReplicated > 0) problems.push(yellow(`${counted(underReplicated, 'partition')} under-replicated`))
  if (short > 0) problems.push(yellow(`${counted(short, 'partition')} limited by too few peers`))
  if (corrupt > 0) problems.push(red(counted(corrupt, 'corrupt replica')))
  if (inDoubt > 0) problems.push(yellow(`${counted(inDoubt, 'replica')} in doubt`))
  return problems.length === 0 ? [green('healthy')] : problems
}

function describeBlock(block: CheckedBlock, options: FsckOptions): string {
  const { index, blockId, bytes, wanted, holders } = block
  const good = namesOf(block, 'good')
  const texts = [`partition ${index}: ${good.length} of ${counted(wanted, 'replica')}`]
  // If no good replica is left, only these peers can restore the partition.
  const dead = namesOf(block, 'dead')
  if (dead.length > 0) {
    const isMissing = good.length === 0
    texts.push(
      (isMissing ? colors.red : colors.yellow)(
        `${dead.join(', ')} ${dead.length === 1 ? 'is' : 'are'} down${isMissing ? ': it comes back with any of them' : ''}`,
      ),
    )
  }
  const silent = holders.filter(({ inDoubt }) => inDoubt).map(({ name }) => name)
  if (silent.length > 0) texts.push(colors.yellow(`in doubt at ${silent.join(', ')}: no answer from there`))
  const corrupt = namesOf(block, 'corrupt')
  if (corrupt.length > 0) texts.push(colors.red(`corrupt at ${corrupt.join(', ')}`))
  const lost = namesOf(block, 'missing')
  if (lost.length > 0) texts.push(colors.yellow(`missing from the disk of ${lost.join(', ')}`))
  if (holders.length === 0) texts.push(colors.red('no peer is known to hold it'))
  if (options.locations === true && good.length > 0) texts.push(`good at ${good.join(', ')}`)
  if (options.blocks === true) texts.push(`${humanBytes(bytes)}, block ${blockId}`)
  return texts.join('; ')
}

function namesOf({ holders }: CheckedBlock, state: CheckedBlock['holders'][number]['state']): string[] {
  return holders.filter(holder => holder.state === state && !holder.inDoubt).map(({ name }) => name)
}

function isHealthy(block: CheckedBlock): boolean {
  const good = namesOf(block, 'good').length
  return good >= block.wanted && namesOf(block, 'corrupt').length === 0
}

const VERDICT_TEXTS: Record<Verdict, string> = {
  healthy: 'every partition is fully replicated',
  degraded: 'everything can be read, but not every partition is fully replicated',
  damaged: 'some partitions have no live replica: their files cannot be read whole now',
}

export function describeSums(path: string, sums: FsckSums, unheard: readonly string[]): string {
  const { red, yellow, green, bold } = colors
  const verdict = verdictOf(sums)
  const color = { healthy: green, degraded: yellow, damaged: red }[verdict]
  const { files, bad, partitions, sizeBytes, underReplicated, missing, short, corrupt, inDoubt } = sums
  const counts: [string, number][] = [
    ['missing', missing],
    ['under-replicated', underReplicated],
    ['limited by too few peers', short],
  ]
  const lines = [
    `${path}: ${bold(color(verdict.toUpperCase()))}: ${files === 0 ? 'there are no files' : VERDICT_TEXTS[verdict]}`,
    `  ${counted(files, 'file')} in ${counted(partitions, 'partition')}, ${humanBytes(sizeBytes)}`,
    ...counts.map(([what, count]) => `  ${count} ${what}`),
    `  ${counted(corrupt, 'corrupt replica')}`,
  ]
  if (bad > EXPLAINED_MAX)
    lines.push(
      `  partitions are listed for the first ${EXPLAINED_MAX} of ${bad} bad files; --blocks lists all`,
    )
  if (inDoubt > 0) lines.push(yellow(`  ${counted(inDoubt, 'replica')} in doubt`))
  if (unheard.length > 0)
    lines.push(yellow(`  ${unheard.join(', ')} did not report on their replicas: busy, or just failed`))
  return lines.join('\n')
}
