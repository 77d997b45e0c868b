import { isDeepStrictEqual } from 'node:util'
import { hasCode, ShoalError } from '../../../base/errors.ts'
import { sleep, type AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import type { Add, Txn } from '../log/actions.ts'
import { decodedPath, type Snapshot } from '../log/snapshot.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { commitsAfter } from '../read/commits.ts'
import { Reservation } from './reservation.ts'
import { TURN } from './turn.machine.ts'

/** Optimistic concurrency control at Delta's isolation level Serializable. */

const RERUNS = {
  /** Attempts of a statement that conflicts with other writes. */
  attemptsMax: 10,
  /** The attempts before it reserves the table. */
  unreservedAttempts: 2,
  /** Each later attempt holds the reservation for at most this multiple of the longest earlier one. */
  holdFactor: 4,
} as const

/** The table state that a write depends on. Every write depends on the metadata and the protocol. */
export interface ReadSet {
  snapshot: Snapshot
  /** The files that the write removes. No other write may have removed them. */
  removes?: readonly Add[] | undefined
  /**
   * Whether some files may hold rows that the write has read, or would have read. It gets the snapshot with only those
   * that others have added, or removed. Absent for appends and compaction, whose effect depends on no other rows.
   */
  dependsOn?: ((changed: Snapshot) => boolean | Promise<boolean>) | undefined
  /** The application's version that the write records. No other write may have recorded one. */
  txn?: Txn | undefined
  /** Runs once VACUUM can see the pending commit. An error aborts the write. */
  checkPending?: (() => Promise<void>) | undefined
  /** Gets each version that the commit tries to follow. An error aborts the write. */
  checkLatest?: ((latest: Snapshot) => Promise<void>) | undefined
}

/** The conflicts over a file that another write has removed first, which may have been a compaction. */
const removalConflicts = new WeakMap<Error, { read: ReadSet; latest: Snapshot }>()

/** @returns the latest version @throws WRITE_CONFLICT if the write would undo or miss a change, or no longer fits */
export async function checkConflicts(read: ReadSet, latest: Snapshot | undefined): Promise<number> {
  const { snapshot, removes, dependsOn, txn } = read
  const { path, metadata, protocol } = snapshot
  if (latest?.metadata.id !== metadata.id) throw conflict(path, 'it was dropped or renamed')
  await read.checkLatest?.(latest)
  if (!isSame([metadata, protocol], [latest.metadata, latest.protocol]))
    throw conflict(path, 'another write has changed its columns or properties')
  if (txn && !isSame(snapshot.transactions.get(txn.appId), latest.transactions.get(txn.appId)))
    throw conflict(path, `another write has used the txnAppId ${txn.appId}`)
  if (dependsOn === undefined && !removes?.length) return latest.version
  const [removed, added] = [filesOnlyIn(snapshot, latest), filesOnlyIn(latest, snapshot)]
  const own = new Set(removes?.map(file => file.path))
  // A file with a new deletion vector is among both, and the write may have read the rows of either.
  const files = new Map(removed)
  for (const [file, add] of added) files.set(removed.has(file) ? `${file}\0${files.size}` : file, add)
  const isRemovedTwice = removed.values().some(file => own.has(file.path))
  const isConflict = isRemovedTwice || (files.size > 0 && (await dependsOn?.({ ...snapshot, files })))
  if (!isConflict) return latest.version
  const error = conflict(
    path,
    `another write has changed rows that this one reads or replaces, after version ${snapshot.version}`,
  )
  if (isRemovedTwice) removalConflicts.set(error, { read, latest })
  throw error
}

/** Whether the rows that a write depends on have only moved to other files, so that a rerun undoes no other write. */
export async function isCausedByCompaction(
  files: FileResolver,
  error: Error,
  { signal }: AbortOptions,
): Promise<boolean> {
  const found = removalConflicts.get(error)
  if (found === undefined) return false
  const { snapshot, dependsOn } = found.read
  const overtaken = (): never => {
    throw error
  }
  const changed = new Map<string, Add>()
  for await (const { added, removed } of commitsAfter(files, snapshot, found.latest, { signal, overtaken }))
    for (const add of [...added, ...removed]) changed.set(decodedPath(snapshot.path, add), add)
  return changed.size === 0 || (await dependsOn?.({ ...snapshot, files: changed })) === false
}

/** The files of one version that another lacks. A file with another deletion vector is another file. */
export function filesOnlyIn(some: Snapshot, other: Snapshot): Map<string, Add> {
  const isMissing = ([path, { deletionVector }]: [string, Add]): boolean =>
    !other.files.has(path) || !isSame(deletionVector, other.files.get(path)!.deletionVector)
  return new Map(some.files.entries().filter(isMissing))
}

/**
 * Repeats a write that fails with WRITE_CONFLICT. Each attempt must start from the latest version. After a few
 * attempts it reserves the table, so that it also finishes beside writers that never pause.
 * @param mayRerun Chooses the conflicts to run again after. By default, all.
 */
export async function withReruns<T>(
  attempt: () => Promise<T>,
  { files, signal }: AbortOptions & { files: FileResolver },
  mayRerun: (error: Error) => Promise<boolean> = async () => true,
): Promise<T> {
  await using stack = new AsyncDisposableStack()
  let reservation: Reservation | undefined
  let reservedVersion: number | undefined
  let longestMs = 0
  for (let attempts = 1; ; attempts++) {
    const startMs = performance.now()
    try {
      return await (reservation?.run(attempt) ?? attempt())
    } catch (error) {
      if (attempts === RERUNS.attemptsMax || !hasCode(error, 'WRITE_CONFLICT')) throw error
      const { path } = error.details
      // An enclosing call holds the reservation, and runs the write again.
      if (Reservation.current(path) !== undefined) throw error
      if (!(await mayRerun(error))) throw error
      longestMs = Math.max(longestMs, performance.now() - startMs)
      if (attempts < RERUNS.unreservedAttempts) continue
      // Writers that did not see the reservation, or have waited for an earlier one, get time to finish.
      if (reservation !== undefined) await sleep(TURN.pauseMaxMs * (attempts - 1), { signal })
      reservation ??= stack.use(new Reservation(files, path))
      await reservation.acquire(longestMs * RERUNS.holdFactor, { signal })
      // If nobody has committed meanwhile, the write's input is an outdated version, and no rerun can succeed.
      const latest = await loadSnapshot(files, path, { signal })
      if (latest !== undefined && latest.version === reservedVersion) throw error
      reservedVersion = latest?.version
    }
  }
}

export function conflict(path: string, reason: string, options?: ErrorOptions): ShoalError<'WRITE_CONFLICT'> {
  return new ShoalError(
    'WRITE_CONFLICT',
    { path, expiresAtMs: Date.now() },
    `nothing was written to ${path}: ${reason}. Run the query and the write again`,
    options,
  )
}

/** A checkpoint has fields that are undefined where a commit has none. */
function isSame(first: unknown, second: unknown): boolean {
  const defined = (value: unknown): unknown => JSON.parse(JSON.stringify([value]))
  return first === second || isDeepStrictEqual(defined(first), defined(second))
}
