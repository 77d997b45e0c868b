import { inParallel, invalidPath, ShoalError } from '../../../base/index.ts'
import { FileClient, normalisePath, TRASH_NAME } from '../../../dht/client.ts'
import { MESH_DIRECTORY } from '../../../node/control.ts'
import { isInternalPath } from '../../../node/files/internal-paths.ts'
import { leaseSnapshot } from '../../../node/files/leased-snapshot.ts'
import { isLocalPath, onThisMachine } from '../../../node/files/local-paths.ts'
import { uploadTrees } from '../../../node/files/upload-tree.ts'
import { isS3Path, shownPath } from '../../../rdd/plan/remote-access.ts'
import { attached } from '../../attached.ts'
import type { Settings } from '../../settings.ts'
import { ByteProgress } from '../../terminal/byte-progress.ts'
import { print, printJson } from '../../terminal/terminal.ts'
import { TransferSummary } from '../transfer-summary.ts'
import { planSync, type Listing, type SyncPlan } from './sync-plan.ts'
import { localSide, meshSide, type CopyEvents, type OuterSide, type Side } from './sync-sides.ts'

/** Comparisons, deletions, or logs of tables at a time. */
const AT_ONCE = 16

/** `shoal fs sync`. */
export async function syncFiles(
  source: string,
  target: string,
  {
    delete: deletes = false,
    dryRun = false,
    quiet = false,
  }: { delete?: boolean; dryRun?: boolean; quiet?: boolean },
  settings: Settings,
): Promise<void> {
  const isUpload = target.startsWith('/')
  const [inMesh, outside] = isUpload ? [target, source] : [source, target]
  if (!inMesh.startsWith('/') || !(isLocalPath(outside) || isS3Path(outside))) {
    const reason =
      'one side must be a directory of the mesh (/data), and the other file:FOLDER or s3://BUCKET/PREFIX'
    throw new ShoalError('CONFIG_INVALID', { option: '<source> <target>', reason }, reason)
  }
  if (/^file:$/i.test(outside))
    throw invalidPath(outside, 'it names no folder; the working directory is file:.')
  const root = normalisePath(inMesh)
  await attached(settings, async ({ fs }, signal) => {
    const startedMs = performance.now()
    const needsSnapshot =
      !isUpload &&
      !dryRun &&
      !root.includes('/.snapshot/') &&
      (await fs.stat(root, { signal })).type !== 'file'
    await using snapshot = needsSnapshot ? await leaseSnapshot(fs, root, signal) : undefined
    const mesh = await meshSide(fs, snapshot?.path ?? root, signal)
    const outer = isLocalPath(outside)
      ? await localSide(fs, onThisMachine(outside), isUpload, signal)
      : await (await import('./s3-side.ts')).s3Side(fs, outside, signal)
    const [from, to] = isUpload ? [outer, mesh] : [mesh, outer]
    if (from.listing === undefined) throw new ShoalError('NOT_FOUND', { path: shownPath(source) })
    const [sources, targets] = [syncedPart(from.listing, root), syncedPart(to.listing, root)]
    const equal = await equalFiles(fs, mesh, outer, sameSized(sources, targets), signal)
    const plan = planSync(sources, targets, equal)
    const summary = new TransferSummary(isUpload ? outer.skipped : [], { unchanged: equal.size, deleted: 0 })
    if (!deletes) keepTarget(plan, summary)
    const copies = [...plan.data, ...plan.logs.flatMap(log => log.copies)]
    if (dryRun) return printPlan(plan, copies, summary, settings)
    const sizeOf = (name: string): number => Number(sources.get(name))
    const totalBytes = copies.reduce((sum, name) => sum + sizeOf(name), 0)
    using progress = new ByteProgress({ label: root, totalBytes, totalFiles: copies.length, quiet })
    const copied = new Set<string>()
    const isCopied = (name: string): boolean => copied.has(mesh.pathOf(name))
    const events: CopyEvents = {
      onBytes: (bytes, before) => progress.add(bytes, before),
      onFile: file => {
        copied.add(file.path)
        progress.fileDone()
        summary.add(file)
      },
      onFailed: (path, error) => summary.fail(path, error),
    }
    const copy = async (names: string[]): Promise<string[]> => {
      const files = names.map(name => ({
        name,
        path: mesh.pathOf(name),
        local: outer.pathOf(name),
        sizeBytes: sizeOf(name),
      }))
      await (isUpload ? upload(fs, outer, root, files, { ...events, signal }) : outer.download(files, events))
      return names.filter(name => !isCopied(name))
    }
    await applyPlan(plan, to, copy, summary, signal)
    // With the time of its object, the next sync recognizes a file without reading the object.
    await inParallel(isUpload ? [...equal, ...copies.filter(isCopied)] : [], AT_ONCE, signal, async name => {
      const modifiedMs = outer.sourceOf?.(name).modifiedMs
      if (modifiedMs !== undefined && !(equal.has(name) && modifiedMs === mesh.modifiedMs.get(name)))
        await fs.touch(mesh.pathOf(name), { modifiedMs, create: false, signal })
    })
    progress[Symbol.dispose]()
    summary.report(shownPath(target), performance.now() - startedMs, settings)
  })
}

/** Without the mesh's own directories, which are neither copied nor deleted. `.shoal` has the mesh key. */
function syncedPart(listing: Listing | undefined, root: string): Listing {
  const isOwn = ([top = '', ...below]: string[]): boolean =>
    [top, ...below].includes(MESH_DIRECTORY) ||
    (root === '/' && (top === TRASH_NAME || isInternalPath(`/${top}`)))
  return new Map(listing?.entries().filter(([name]) => !isOwn(name.split('/'))))
}

function sameSized(sources: Listing, targets: Listing): string[] {
  return [...sources].flatMap(([name, size]) =>
    size !== 'directory' && size === targets.get(name) ? name : [],
  )
}

async function equalFiles(
  fs: FileClient,
  mesh: Awaited<ReturnType<typeof meshSide>>,
  outer: OuterSide,
  names: string[],
  signal: AbortSignal,
): Promise<Set<string>> {
  const equal = new Set<string>()
  const small = await FileClient.locateSmall(
    fs,
    names.map(name => mesh.pathOf(name)),
    { signal },
  )
  await inParallel(names, AT_ONCE, signal, async name => {
    const file = small.get(mesh.pathOf(name)) ?? (await fs.locate(mesh.pathOf(name), { signal }))
    if (await outer.isEqual(name, { ...file, modifiedMs: mesh.modifiedMs.get(name)! })) equal.add(name)
  })
  return equal
}

/** Drops the deletions from a plan, and the tables that need some. */
function keepTarget(plan: SyncPlan, summary: TransferSummary): void {
  plan.extra = { logs: [], data: [], directories: [] }
  for (const { table, diverged } of plan.logs) {
    const path = `${table}_delta_log`
    const message = `${path} has versions in the target that the source lacks: --delete replaces the table`
    if (diverged.length > 0) summary.fail(path, new ShoalError('ALREADY_EXISTS', { path }, message))
  }
  plan.logs = plan.logs.filter(({ diverged }) => diverged.length === 0)
}

function printPlan(
  { logs, extra }: SyncPlan,
  copies: string[],
  summary: TransferSummary,
  settings: Settings,
): void {
  const deletions = [...logs.flatMap(({ diverged }) => diverged), ...extra.logs, ...extra.data]
  if (settings.json) printJson({ copy: copies, delete: deletions })
  else {
    for (const name of copies) print(`copy ${name}`)
    for (const name of deletions) print(`delete ${name}`)
  }
  summary.reportProblems()
}

/** @param copy Resolves to the names that failed. */
async function applyPlan(
  { directories, data, logs, extra }: SyncPlan,
  target: Side,
  copy: (names: string[]) => Promise<string[]>,
  summary: TransferSummary,
  signal: AbortSignal,
): Promise<void> {
  const remove = (names: string[], atOnce: number): Promise<void> =>
    inParallel(names, atOnce, signal, async name => {
      await target.remove(name)
      summary.count('deleted')
    })
  await inParallel(['', ...directories], AT_ONCE, signal, async name => void (await target.mkdir(name)))
  const failed = await copy(data)
  await inParallel(logs, AT_ONCE, signal, async ({ table, diverged, copies }) => {
    if (failed.some(name => name.startsWith(table))) return
    await remove(diverged, 1)
    for (const name of copies) if ((await copy([name])).length > 0) return
  })
  // A table that was not brought up to date still needs its old files.
  if (summary.hasFailed) return
  await remove(extra.logs, 1)
  await remove(extra.data, AT_ONCE)
  for (const name of extra.directories) await target.remove(name)
}

async function upload(
  fs: FileClient,
  outer: OuterSide,
  root: string,
  items: { name: string; path: string; local: string; sizeBytes: number }[],
  options: CopyEvents & { signal: AbortSignal },
): Promise<void> {
  const files = items.map(item => {
    const source = outer.sourceOf?.(item.name)
    return { ...item, relative: `/${item.name}`, ...(source && { source }) }
  })
  const tree = { isFolder: true, name: '', files, folders: [], skipped: [], failed: [], sizeBytes: 0 }
  await uploadTrees(fs, [tree], root, { ...options, overwrite: true })
}
