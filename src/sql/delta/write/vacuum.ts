import { minOf } from '../../../base/arrays.ts'
import { ShoalError } from '../../../base/errors.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { FileStore, StoreEntry } from '../../../rdd/plan/ports/file-store.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { isMetadataFolder, mayBeDataFile, tableAt } from '../../../rdd/plan/tables/table-formats.ts'
import { actionsOf } from '../log/actions.ts'
import { commitInfoOf } from '../log/history.ts'
import { checkpointAt, commitName, listingOf, LOG_FOLDER, paddedVersion } from '../log/log-files.ts'
import { LogReplay, pathsOf, type Snapshot } from '../log/snapshot.ts'
import { inBatches } from '../log/table-files.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { locateFiles, type DataFile } from '../read/data-files.ts'
import { liveFolderOf, writeCheckpoint } from './checkpoint.ts'
import { putVacuumMarker, removeFromLog, vacuumMarkers } from '../commit/log-markers.ts'
import { DAY_MS, logRetentionMs, RETENTION_PROPERTY, retentionMs } from '../log/retention.ts'
import { DATA_FOLDER, PENDING_COMMIT, writeFolderOf } from '../commit/staged-write.ts'
import { noTable } from './table-write.ts'
import { checkWriterProtocol } from './writer-features.ts'

export interface VacuumOptions extends AbortOptions {
  /** Retains the files of all versions within this period. @default the table's property, or a week */
  retainMs?: number | undefined
  /** Counts the files without removing them. */
  dryRun?: boolean
}

/** A file or folder, by its path below the table. */
interface Found extends StoreEntry {
  path: string
}

/**
 * Moves the files that no recent version needs to the trash, where running tasks can still read them. An untracked file
 * may belong to an unfinished write, so it is retained for at least a day. Expired log files go to the trash too.
 * @returns the number and size of the removed files
 * @throws NOT_FOUND if there is no table
 */
export async function vacuum(
  files: FileResolver,
  table: string,
  { retainMs: given, dryRun = false, signal }: VacuumOptions = {},
): Promise<{ files: number; bytes: number }> {
  const { store } = files
  const options = { signal }
  const before = await loadSnapshot(files, table, options)
  if (before === undefined) throw noTable(table)
  checkWriterProtocol(before)
  const { path: root } = before
  const inRoot = ({ path }: { path: string }): string => `${root}/${path}`
  const retainMs = given ?? retentionMs(before)
  if (retainMs === undefined || !(retainMs >= 0))
    throw sqlInvalid(`${root} has no valid ${RETENTION_PROPERTY}: name a retention, as in RETAIN 168 HOURS`)
  const expiredMs = Date.now() - retainMs
  const abandonedMs = Math.min(expiredMs, Date.now() - DAY_MS)

  // Markers are read before the listing, so a marked file that the listing lacks has been removed.
  const markers = await vacuumMarkers(files, root, options)
  const { found, foreign } = await everythingBelow(files, root, options)
  const pending = found.filter(({ path }) => path === `${writeFolderOf(path)}/${PENDING_COMMIT}`)
  const { abandoned = [], unfinished = [] } = Object.groupBy(pending, ({ modifiedMs }) =>
    modifiedMs <= abandonedMs ? 'abandoned' : 'unfinished',
  )
  // Fence abandoned writes by deleting their pending commits. The next snapshot shows any that committed before that.
  if (!dryRun) await store.removeAll(abandoned.map(inRoot), { signal, skipTrash: true })
  const snapshot = await loadSnapshot(files, root, options)
  if (snapshot?.metadata.id !== before.metadata.id) throw noTable(root)
  checkWriterProtocol(snapshot)

  const tombstones = await tombstonesSince(store, snapshot, expiredMs, options)
  const writing = new Set(unfinished.map(({ path }) => writeFolderOf(path)))
  const removedMs = new Map<string, number>()
  for (const remove of tombstones.values())
    for (const path of pathsOf(root, remove))
      removedMs.set(path, Math.max(removedMs.get(path) ?? 0, remove.deletionTimestamp ?? 0))
  const live = new Set(snapshot.files.values().flatMap(add => pathsOf(root, add)))
  const isGarbage = ({ path, modifiedMs }: Found): boolean => {
    if (live.has(path) || writing.has(writeFolderOf(path))) return false
    if (removedMs.has(path)) return removedMs.get(path)! <= expiredMs
    return modifiedMs <= abandonedMs && mayBeOfWriter(path)
  }
  const data = found.filter(({ isDirectory, name }) => !isDirectory && !isHidden(name))
  const candidates = new Set(data.filter(isGarbage).map(({ path }) => path))
  const finished: string[] = []
  if (!dryRun && candidates.size > 0) {
    // Each side announces itself before it looks for the other, so a RESTORE sees this marker or is seen here.
    finished.push(await putVacuumMarker(files, root, [...candidates], options))
    const settled = new Set(found.map(({ path }) => path).filter(path => !writing.has(path)))
    for (const path of await neededNow(files, snapshot, settled, expiredMs, options)) candidates.delete(path)
  }
  const { garbage = [], spared = [] } = Object.groupBy(data, ({ path }) =>
    candidates.has(path) ? 'garbage' : 'spared',
  )
  const needed = [...snapshot.files.keys(), ...spared.map(({ path }) => path), ...foreign].map(writeFolderOf)
  const inUse = new Set([...writing, ...needed])
  // A write's folder is removed as a whole, including its empty partition folders.
  const folders = found.filter(
    ({ path, isDirectory }) => isDirectory && DATA_FOLDER.test(path) && !inUse.has(path),
  )
  const single = garbage.filter(({ path }) => writeFolderOf(path) === '' || inUse.has(writeFolderOf(path)))
  const expired = await expiredLogFiles(files, before, unfinished, expiredMs, options)
  // A copy of the table can begin its log at the checkpoint, and so never shows a version whose data is gone.
  const folder = liveFolderOf(snapshot)
  const isDue = garbage.length > 0 && snapshot.checkpointVersion !== snapshot.version
  if (!dryRun && isDue && folder !== undefined) await writeCheckpoint(files, snapshot, folder, options)
  if (!dryRun) {
    await store.removeAll([...folders, ...single, ...expired].map(inRoot), options)
    const left = new Set(spared.map(({ path }) => path))
    for (const { name, paths } of markers) if (!paths.some(path => left.has(path))) finished.push(name)
    await removeFromLog(files, root, finished, options)
  }
  const removed = [...garbage, ...expired]
  return { files: removed.length, bytes: removed.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) }
}

/**
 * Fails unless files that a pending commit adds again exist, and no VACUUM is about to remove them. A VACUUM that
 * begins later sees the commit, and spares them.
 * @throws NOT_FOUND
 */
export async function checkRestorable(
  files: FileResolver,
  earlier: Snapshot,
  restores: readonly DataFile[],
  options: AbortOptions,
): Promise<void> {
  const { path, version } = earlier
  const needed = new Set(restores.flatMap(({ add }) => pathsOf(path, add)))
  const marker = (await vacuumMarkers(files, path, options)).find(({ paths }) =>
    paths.some(file => needed.has(file)),
  )
  // This comes second, because a VACUUM removes its marker after the files.
  await locateFiles(files, earlier, restores, { ...options, isLatest: false })
  if (marker === undefined) return
  throw new ShoalError(
    'NOT_FOUND',
    { path },
    `version ${version} of ${path} cannot be restored, because a VACUUM is removing its files. If that VACUUM ` +
      `was interrupted and no longer runs, remove ${path}/${LOG_FOLDER}/${marker.name} and try again`,
  )
}

/**
 * The files that pending commits add, and those of the versions since `sinceMs`.
 * @param settled Folders that are known to have no pending commit.
 */
async function neededNow(
  files: FileResolver,
  { path: root, metadata }: Snapshot,
  settled: ReadonlySet<string>,
  sinceMs: number,
  options: AbortOptions,
): Promise<string[]> {
  const entries = await files.store.list(root, options)
  const writes = entries.filter(({ name }) => DATA_FOLDER.test(name) && !settled.has(name))
  const adds = await inBatches(writes, async ({ name }) => {
    const file = `${root}/${name}/${PENDING_COMMIT}`
    const content = await files.store.read(file, options)
    return content === undefined ? [] : actionsOf(file, content).flatMap(({ add }) => add ?? [])
  })
  // A pending commit that was published before it could be read is in the log by now.
  const latest = await loadSnapshot(files, root, options)
  if (latest?.metadata.id !== metadata.id) throw noTable(root)
  const recent = latest.tombstones.values().filter(({ deletionTimestamp = 0 }) => deletionTimestamp > sinceMs)
  return [...adds.flat(), ...latest.files.values(), ...recent].flatMap(action => pathsOf(root, action))
}

/**
 * The log files before the newest checkpoint that is older than both `sinceMs` and the log's retention, oldest first.
 * @param snapshot Loaded before the `pending` commits were listed, so other writes commit after its version.
 */
async function expiredLogFiles(
  files: FileResolver,
  snapshot: Snapshot,
  pending: readonly Found[],
  sinceMs: number,
  options: AbortOptions,
): Promise<Found[]> {
  const expiredMs = Math.min(sinceMs, Date.now() - logRetentionMs(snapshot))
  const entries = await files.store.list(`${snapshot.path}/${LOG_FOLDER}`, options)
  const old = listingOf(entries.filter(({ modifiedMs }) => modifiedMs <= expiredMs).map(({ name }) => name))
  // A delayed write could take the name of a removed commit, and would be acknowledged but never read.
  const readVersions = await inBatches(pending, async ({ path }) => {
    const content = await files.store.read(`${snapshot.path}/${path}`, options)
    return content === undefined ? Infinity : (commitInfoOf(actionsOf(path, content)).readVersion ?? 0)
  })
  const version = checkpointAt(old, minOf(readVersions, snapshot.version)) ?? 0
  const expired = entries.filter(({ name }) => /^\d{20}\./.test(name) && name < paddedVersion(version))
  // This fails for a damaged checkpoint, which only the earlier commits could replace.
  if (expired.length > 0) await loadSnapshot(files, snapshot.path, { ...options, version })
  return expired.map(entry => ({ ...entry, path: `${LOG_FOLDER}/${entry.name}` }))
}

/**
 * A checkpoint drops tombstones by the table's retention of that time, which may have been shorter than this one. The
 * commits still have them.
 */
async function tombstonesSince(
  store: FileStore,
  snapshot: Snapshot,
  sinceMs: number,
  options: AbortOptions,
): Promise<Snapshot['tombstones']> {
  const { path, version, checkpointVersion } = snapshot
  if (checkpointVersion === undefined) return snapshot.tombstones
  const entries = await store.list(`${path}/${LOG_FOLDER}`, options)
  const { commits } = listingOf(
    entries.filter(({ modifiedMs }) => modifiedMs > sinceMs).map(({ name }) => name),
  )
  const removes = await inBatches([...commits], async commit => {
    const file = `${path}/${LOG_FOLDER}/${commitName(commit)}`
    const content = await store.read(file, options)
    return content === undefined ? [] : actionsOf(file, content).filter(({ remove }) => remove !== undefined)
  })
  const replay = new LogReplay(path, snapshot)
  replay.apply(removes.flat())
  return replay.finish(version, undefined).tombstones
}

/** @returns `foreign`: the skipped folders, which are hidden or hold other tables */
async function everythingBelow(
  files: FileResolver,
  root: string,
  options: AbortOptions,
): Promise<{ found: Found[]; foreign: string[] }> {
  const levels: Found[][] = []
  const foreign: string[] = []
  for (let folders = ['']; folders.length > 0;) {
    const lists = await inBatches(folders, async folder => {
      const directory = `${root}/${folder}`.slice(0, -1)
      const isEntered = !isHidden(folder.split('/').at(-2) ?? '')
      const entries = isEntered ? await files.store.list(directory, options) : []
      if (isEntered && (folder === '' || !(await isOtherTable(files, directory, entries, options))))
        return entries.map(entry => ({ ...entry, path: folder + entry.name }))
      foreign.push(folder)
      return []
    })
    levels.push(lists.flat())
    folders = lists.flat().flatMap(({ isDirectory, path }) => (isDirectory ? [`${path}/`] : []))
  }
  return { found: levels.flat(), foreign }
}

async function isOtherTable(
  files: FileResolver,
  directory: string,
  entries: readonly StoreEntry[],
  options: AbortOptions,
): Promise<boolean> {
  if (entries.some(({ name }) => name === LOG_FOLDER)) return true
  return (
    entries.some(({ name }) => isMetadataFolder(name)) &&
    (await tableAt(directory, files, options)) !== undefined
  )
}

/** Whether a writer of the table may have left a file that the log does not name. Notes and exports of text stay. */
function mayBeOfWriter(path: string): boolean {
  return writeFolderOf(path) !== '' || mayBeDataFile(`/${path}`) || path.endsWith('.bin')
}

/** The name of a partition column may begin with an underscore. The change data feed expires like other data. */
function isHidden(name: string): boolean {
  return name !== '_change_data' && /^[._][^=]*$/.test(name)
}
