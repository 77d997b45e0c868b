import { hasCode, pushAll } from '../../base/index.ts'
import type { VerifiedBlock } from '../../dht/index.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import { EXIT_FAILED } from '../terminal/error-report.ts'
import { colors, note, print, printJson } from '../terminal/terminal.ts'
import { counted } from '../../base/units.ts'
import type { FileContext } from './file-context.ts'

type Replica = VerifiedBlock['replicas'][number]

/** A replica that failed verification or could not be verified. */
export interface BadReplica extends Replica {
  path: string
  index: number
  blockId: string
}

export interface VerifySums {
  files: number
  partitions: number
  /** Replica counts by verification result. */
  good: number
  corrupt: number
  missing: number
  unknown: number
  /** Corrupt and missing replicas that were repaired. The name is part of the JSON output. */
  mended: number
}

/**
 * `shoal fs verify`. The holders check their own replicas against the hashes in the log, so no data crosses the
 * network. Exits with 0 only if every replica was read and is good.
 */
export async function verify(patterns: readonly string[], context: FileContext): Promise<void> {
  const { sums, bad } = await verifyFiles(await filesOf(patterns, context), context)
  if (context.json) printJson({ sums, bad })
  else {
    for (const replica of bad) print(describeBad(replica))
    print(describeVerified(sums))
  }
  if (bad.length > 0) process.exitCode = EXIT_FAILED
}

export async function verifyFiles(
  files: readonly { path: string; sizeBytes: number }[],
  { fs, json, reading }: FileContext,
): Promise<{ sums: VerifySums; bad: BadReplica[] }> {
  const sums: VerifySums = {
    files: 0,
    partitions: 0,
    good: 0,
    corrupt: 0,
    missing: 0,
    unknown: 0,
    mended: 0,
  }
  const bad: BadReplica[] = []
  const totalBytes = files.reduce((total, { sizeBytes }) => total + sizeBytes, 0)
  using progress = new ByteProgress({
    label: 'verifying',
    totalBytes,
    totalFiles: files.length,
    quiet: json,
  })
  for (const { path } of files) {
    try {
      for await (const block of fs.verify(path, reading)) {
        pushAll(bad, count(sums, path, block))
        progress.add(block.bytes)
      }
      sums.files++
    } catch (error) {
      // Files come and go while a directory is verified.
      if (!hasCode(error, 'NOT_FOUND')) throw error
      note(`${path} was removed or renamed before it was verified`)
    }
    progress.fileDone()
  }
  return { sums, bad }
}

async function filesOf(
  patterns: readonly string[],
  { expandAll, walk }: FileContext,
): Promise<{ path: string; sizeBytes: number }[]> {
  const files: { path: string; sizeBytes: number }[] = []
  for (const entry of await expandAll(patterns)) {
    if (entry.type === 'file') {
      files.push(entry)
      continue
    }
    for await (const below of walk(entry.path)) {
      if (below.type === 'file') files.push(below)
    }
  }
  if (files.length === 0) note('there are no files')
  return files
}

/** Adds a partition to the totals. @returns its bad replicas */
export function count(
  sums: VerifySums,
  path: string,
  { index, blockId, replicas }: VerifiedBlock,
): BadReplica[] {
  sums.partitions++
  const bad: BadReplica[] = []
  for (const replica of replicas) {
    sums[replica.found]++
    if (replica.found === 'good') continue
    if (replica.found !== 'unknown' && replica.now === 'good') sums.mended++
    bad.push({ path, index, blockId, ...replica })
  }
  return bad
}

const NOW: Record<Replica['now'], string> = {
  good: 'repaired from another replica',
  reported: 'discarded: the partition will be re-replicated',
  bad: 'left in place, as no good replica was available; repair will be retried',
  unneeded: 'no longer needed there',
  unknown: '',
}

export function describeBad({ path, index, name, found, now, reason }: BadReplica): string {
  const { red, yellow } = colors
  const what = `${path}, partition ${index}: the replica at ${name}`
  if (found === 'unknown') return yellow(`${what} could not be verified: ${reason ?? 'no reason given'}`)
  const was = found === 'corrupt' ? 'is CORRUPT' : 'is MISSING from its disk'
  return `${(now === 'bad' ? red : yellow)(`${what} ${now === 'good' ? was.replace('is', 'was') : was}`)}; ${NOW[now]}`
}

export function describeVerified(sums: VerifySums): string {
  const { files, partitions, good, corrupt, missing, unknown, mended } = sums
  const replicas = good + corrupt + missing + unknown
  const of = `${counted(files, 'file')} in ${counted(partitions, 'partition')}`
  if (good === replicas)
    return `${colors.green(replicas === 1 ? 'the replica is good' : `all ${replicas} replicas are good`)}: ${of}`
  const parts = [`${good} good`, `${corrupt} corrupt`, `${missing} missing`]
  if (corrupt + missing > 0) parts.push(`${mended} of them repaired`)
  if (unknown > 0) parts.push(`${unknown} not verified`)
  return `${counted(replicas, 'replica')} of ${of}: ${parts.join(', ')}`
}
