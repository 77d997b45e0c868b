import { invalidOption, invalidPath, ShoalError } from '../../../base/errors.ts'
import { inParallel } from '../../../base/index.ts'
import { printable } from '../../../base/printable.ts'
import { FileClient, namespaceTouch, normalisePath } from '../../../dht/client.ts'
import { isPerFileError } from '../../../node/files/download.ts'
import { leaseSnapshot } from '../../../node/files/leased-snapshot.ts'
import { isLocalPath, onThisMachine } from '../../../node/files/local/local-paths.ts'
import { describeSecret } from '../../../node/files/mesh-secrets.ts'
import { uploadTrees } from '../../../node/files/upload-tree.ts'
import { isS3Path, shownPath } from '../../../rdd/plan/remote-access.ts'
import { attached } from '../../attached.ts'
import type { Settings } from '../../settings.ts'
import { ByteProgress } from '../../terminal/byte-progress.ts'
import { printJson, printPath } from '../../terminal/terminal.ts'
import { counted } from '../../../base/units.ts'
import { TransferSummary } from '../transfer-summary.ts'
import { separatedStreams } from './separated-streams.ts'
import { excludedBy, leftOutBy, leftOutWith, matchNames, type MatchedNames } from './sync-names.ts'
import {
  deletionsOf,
  planSync,
  withoutDeletions,
  type Entries,
  type Listing,
  type LogPlan,
  type SyncPlan,
} from './sync-plan.ts'
import { AT_ONCE, localSide, meshSide, type CopyEvents, type OuterSide, type Side } from './sync-sides.ts'

/** What a user would miss after restoring a copy of `/`. */
const NOT_IN_A_COPY_OF_ROOT = [
  'schedules, which `shoal schedule export FOLDER` backs up',
  'the trash, snapshots, quotas, and the records and results of jobs',
]

interface SyncOptions {
  delete?: boolean
  maxDelete?: number
  exclude?: string[]
  dryRun?: boolean
  quiet?: boolean
}

/** `shoal fs sync`. */
export async function syncFiles(
  source: string,
  target: string,
  options: SyncOptions,
  settings: Settings,
): Promise<void> {
  const { exclude = [], dryRun = false, quiet = false } = options
  if (options.maxDelete !== undefined && options.delete !== true)
    throw invalidOption('--max-delete', 'it limits --delete, which is missing')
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
  const isLeftOut = leftOutBy(exclude, root)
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
      ? await localSide(
          fs,
          onThisMachine(outside),
          { source: isUpload ? undefined : mesh, isLeftOut },
          signal,
        )
      : await (await import('./s3-side.ts')).s3Side(fs, outside, signal)
    const [from, to]: [Side, Side] = isUpload ? [outer, mesh] : [mesh, outer]
    if (from.listing === undefined) throw new ShoalError('NOT_FOUND', { path: shownPath(source) })
    const present: Listing = to.listing ?? new Map()
    const keyOf = await to.spelling?.keysOf([...from.listing.keys(), ...present.keys()])
    const { sources, targets, renames, refused } = matchNames(
      from.listing,
      present,
      leftOutWith(isLeftOut, new Set(outer.secrets.map(({ name }) => name))),
      keyOf,
      to.spelling?.unfit,
    )
    const equal = await equalFiles(fs, mesh, outer, sameSized(sources, targets), signal)
    const summary = new TransferSummary(isUpload ? outer.skipped : [], { unchanged: equal.size, deleted: 0 })
    const streams = isUpload ? [] : await Array.fromAsync(separatedStreams(fs, root, isLeftOut, signal))
    if (isUpload) summary.leftOut = describeSecrets(outer, exclude)
    else summary.leftOut = root === '/' ? [...NOT_IN_A_COPY_OF_ROOT, ...streams] : streams
    const failed = [...(outer.unreadable ?? []), ...refused]
    const plan = permitted(planSync(sources, targets, equal, root), failed, options, summary)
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
    for (const each of renames) await to.spelling?.rename(each.from, each.to)
    await applyPlan(plan, to, copy, summary, signal)
    // With the time of its object, the next sync recognizes a file without reading the object.
    const touches = (isUpload ? [...equal, ...copies.filter(isCopied)] : []).flatMap(name => {
      const modifiedMs = outer.sourceOf?.(name).modifiedMs
      const isDue = modifiedMs !== undefined && !(equal.has(name) && modifiedMs === mesh.modifiedMs.get(name))
      return isDue ? [{ path: mesh.pathOf(name), modifiedMs, create: false }] : []
    })
    for await (const _ of FileClient.changeEach(fs, namespaceTouch, touches, { signal }));
    progress[Symbol.dispose]()
    summary.report(shownPath(target), performance.now() - startedMs, settings)
  })
}

/** What the user has excluded needs no mention. */
function describeSecrets(source: OuterSide, exclude: readonly string[]): string[] {
  const isExcluded = excludedBy(exclude)
  return source.secrets
    .filter(({ name }) => !isExcluded(name, source.listing?.get(name) === 'directory'))
    .map(({ label }) => describeSecret(printable(label)))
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

/** The part of a plan that may be carried out. What has to be omitted counts as failed. */
function permitted(
  plan: SyncPlan,
  refused: MatchedNames['refused'],
  { delete: deletes = false, maxDelete: limit = Infinity }: SyncOptions,
  summary: TransferSummary,
): SyncPlan {
  for (const { name, error } of refused) summary.fail(name, error)
  const files = deletionsOf(plan).length
  if (files > limit) {
    const message = `nothing is deleted, because ${counted(files, 'file')} would be, and --max-delete allows ${limit}: check the source, or raise the limit`
    summary.fail('.', new ShoalError('TOO_MANY_DELETIONS', { files, limit }, message))
  }
  if (deletes && !summary.hasFailed) return plan
  const refuse = (path: string, why: string): void =>
    summary.fail(path, new ShoalError('ALREADY_EXISTS', { path }, `${path} ${why}`))
  for (const name of plan.conflicts)
    refuse(name, 'is a file on one side and a directory on the other: --delete replaces it')
  for (const { table, isStream } of plan.logs.filter(({ diverged }) => diverged.length > 0))
    refuse(
      isStream ? table || '.' : `${table}_delta_log`,
      `has versions in the target that the source lacks: --delete replaces the ${isStream ? 'checkpoint' : 'table'}`,
    )
  return withoutDeletions(
    plan,
    refused.map(({ name }) => name),
  )
}

function printPlan(plan: SyncPlan, copies: string[], summary: TransferSummary, settings: Settings): void {
  const deletions = deletionsOf(plan)
  if (settings.json) printJson({ copy: copies, delete: deletions })
  else {
    for (const name of copies) printPath(`copy ${name}`)
    for (const name of deletions) printPath(`delete ${name}`)
  }
  summary.reportProblems()
}

/** @param copy Resolves to the names that failed. */
async function applyPlan(
  { obstacles, directories, data, logs, extra }: SyncPlan,
  target: Side,
  copy: (names: string[]) => Promise<string[]>,
  summary: TransferSummary,
  signal: AbortSignal,
): Promise<void> {
  const remove = async (names: string[], kind: 'logs' | 'data'): Promise<void> => {
    await target.remove(names, kind)
    for (const _ of names) summary.count('deleted')
  }
  const removeAll = async (entries: Entries): Promise<void> => {
    await remove(entries.logs, 'logs')
    await remove(entries.data, 'data')
    await target.remove(entries.directories, 'directories')
  }
  await target.mkdir([''], (_, error) => {
    throw error
  })
  await removeAll(obstacles)
  await target.mkdir(directories, (name, error) => {
    if (!isPerFileError(error)) throw error
    summary.fail(target.pathOf(name), error)
  })
  const failed = await copy(data)
  const copyLog = async ({ table, isStream, diverged, copies }: LogPlan): Promise<void> => {
    if (failed.some(name => name.startsWith(table))) return
    const kept = isStream ? diverged.at(-1) : undefined
    await remove(isStream ? diverged.slice(0, -1) : diverged, 'logs')
    for (const name of copies) if ((await copy([name])).length > 0) return
    if (kept !== undefined && !copies.includes(kept)) await remove([kept], 'logs')
  }
  // A loop detects a checkpoint that is older or newer than its tables, but takes a missing one for new. So checkpoints
  // go before tables, and keep a record while they are replaced.
  const { streams = [], tables = [] } = Object.groupBy(logs, log => (log.isStream ? 'streams' : 'tables'))
  for (const some of [streams, tables]) await inParallel(some, AT_ONCE, signal, copyLog)
  // A table that was not brought up to date still needs its old files.
  if (!summary.hasFailed) await removeAll(extra)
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
  const tree = {
    isFolder: true,
    name: '',
    files,
    folders: [],
    skipped: [],
    secrets: [],
    failed: [],
    sizeBytes: 0,
  }
  await uploadTrees(fs, [tree], root, { ...options, overwrite: true })
}
