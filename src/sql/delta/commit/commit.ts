import { posix } from 'node:path'
import { z } from 'zod'
import { messageOf } from '../../../base/caught-value.ts'
import { sleep, withDeadline, type AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode, ShoalError, type ErrorCode } from '../../../base/errors.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { actionsOf } from '../log/actions.ts'
import { commitName, LOG_FOLDER } from '../log/log-files.ts'
import { inBatches } from '../log/table-files.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { CommitMachine, type CommitEvent, type CommitOutcome, type CommitRequest } from './commit.machine.ts'
import { checkConflicts, conflict, type ReadSet } from './conflicts.ts'
import { Reservation, waitForTurn } from './reservation.ts'
import { isTransient, PENDING_COMMIT, type StagedWrite } from './staged-write.ts'
import { reservationsBefore } from './turn.machine.ts'

/** Timeout of each request that resolves a write's outcome. These requests run even after the caller cancels. */
const SETTLE_TIMEOUT_MS = 30_000

const commitInfo = z.object({ txnId: z.string() })

/** A write whose data and commit file are staged. */
export interface PendingWrite {
  path: string
  /** The `txnId` of its commit. */
  id: string
  staged: StagedWrite
  /** The files of deletion vectors in the write's folder, relative to the table. The commit names them in its root. */
  vectorFiles: readonly string[]
  /** Undefined for a new table. */
  readSet: ReadSet | undefined
}

/**
 * Drives a `CommitMachine`.
 * @returns the new version; undefined if another writer created the table first
 * @throws UNKNOWN_OUTCOME; after any other error the write has not taken effect
 */
export async function commit(
  files: FileResolver,
  write: PendingWrite,
  { signal }: AbortOptions,
): Promise<number | undefined> {
  const machine = new CommitMachine(write.readSet === undefined, write.readSet?.dependsOn !== undefined)
  await using own = new Reservation(files, write.path)
  const reservation = Reservation.current(write.path) ?? own
  let effect = machine.start()
  while ('request' in effect) {
    const { request, pauseMs } = effect
    const isSettling = request.type === 'withdraw' || request.type === 'read' || request.type === 'discard'
    using deadline = isSettling
      ? withDeadline(`settling a write to ${write.path}`, SETTLE_TIMEOUT_MS)
      : undefined
    const options = { signal: deadline ?? signal }
    let event: CommitEvent
    try {
      if (pauseMs > 0) await sleep(pauseMs, options)
      options.signal?.throwIfAborted()
      event = await perform(files, write, reservation, request, options)
    } catch (error) {
      event = { type: 'failed', error, isTransient: options.signal?.aborted !== true && isTransient(error) }
    }
    effect = machine.step(event)
    machine.assertInvariants()
  }
  return versionOf(write.path, effect.outcome)
}

async function perform(
  files: FileResolver,
  write: PendingWrite,
  reservation: Reservation,
  request: CommitRequest,
  options: AbortOptions,
): Promise<CommitEvent> {
  const { store } = files
  const { path, staged, vectorFiles, readSet } = write
  const inRoot = (file: string): string => `${path}/${posix.basename(file)}`
  const folder = `${path}/${staged.folder}`
  const pending = readSet === undefined ? staged.table : `${folder}/${PENDING_COMMIT}`
  switch (request.type) {
    case 'move':
      // An earlier attempt may have succeeded, or the table may be gone. The next steps detect both.
      await renamed(store.rename(`${staged.table}/${staged.folder}`, folder, options), 'ALREADY_EXISTS')
      // Vectors follow the pending commit, which makes VACUUM spare them however old they are.
      await inBatches(vectorFiles, file =>
        renamed(store.rename(`${path}/${file}`, inRoot(file), options), 'ALREADY_EXISTS'),
      )
      await readSet?.checkPending?.()
      return { type: 'done' }
    case 'validate': {
      let names: readonly string[] = []
      const latest = await loadSnapshot(files, path, { ...options, onListing: listed => (names = listed) })
      if (request.heedsReservations && reservationsBefore(names, reservation.ticket).length > 0)
        return { type: 'reserved' }
      return { type: 'validated', version: await checkConflicts(readSet!, latest) }
    }
    case 'wait':
      await waitForTurn(files, path, reservation.ticket, options)
      return { type: 'done' }
    case 'reserve':
      if (reservation.ticket === undefined) await reservation.acquire(0, options)
      return { type: 'done' }
    case 'publish':
      if (readSet === undefined)
        return await renamed(
          store.rename(pending, path, { ...options, overwrite: true, parents: true }),
          'DIRECTORY_NOT_EMPTY',
        )
      return await renamed(
        store.rename(pending, `${path}/${LOG_FOLDER}/${commitName(request.version)}`, options),
        'ALREADY_EXISTS',
      )
    case 'withdraw':
      return { type: 'withdrawn', wasThere: await store.remove(pending, { ...options, skipTrash: true }) }
    case 'read':
      return { type: 'read', found: await ownerOf(files, write, request.version, options) }
    case 'discard':
      // The folder goes first, so that no delayed rename moves a vector to the root afterwards.
      await store.remove(folder, { ...options, skipTrash: true })
      await store.removeAll(vectorFiles.map(inRoot), { ...options, skipTrash: true })
      return { type: 'done' }
  }
}

/** @param taken The error code which means that the target exists. */
async function renamed(renaming: Promise<void>, taken: ErrorCode): Promise<CommitEvent> {
  try {
    await renaming
    return { type: 'done' }
  } catch (error) {
    if (hasCode(error, 'NOT_FOUND')) return { type: 'missing' }
    if (hasCode(error, taken)) return { type: 'taken' }
    throw error
  }
}

async function ownerOf(
  files: FileResolver,
  { path, id, readSet }: PendingWrite,
  version: number,
  options: AbortOptions,
): Promise<'ours' | 'not ours' | 'unknown'> {
  const file = `${path}/${LOG_FOLDER}/${commitName(version)}`
  const content = await files.store.read(file, options)
  const actions = content === undefined ? [] : actionsOf(file, content)
  if (actions.some(action => commitInfo.safeParse(action.commitInfo).data?.txnId === id)) return 'ours'
  // A missing commit proves nothing if the table was replaced: it may be in the trash with the old table.
  const latest = await loadSnapshot(files, path, options)
  if (latest === undefined || latest.metadata.id !== readSet?.snapshot.metadata.id) return 'unknown'
  // Nor does it if VACUUM has removed it from the log.
  if (content === undefined && version < (latest.checkpointVersion ?? 0))
    throw new ShoalError('NOT_FOUND', { path: file }, `${file} has expired`)
  return 'not ours'
}

function versionOf(path: string, outcome: CommitOutcome): number | undefined {
  switch (outcome.type) {
    case 'committed':
      return outcome.version
    case 'taken':
      return undefined
    case 'lost':
      throw conflict(
        path,
        'it was dropped or renamed, or the files of this write were removed before their commit',
      )
    case 'failed':
      throw outcome.error
    case 'unknown': {
      const { error: cause } = outcome
      const reason = messageOf(cause)
      throw new ShoalError(
        'UNKNOWN_OUTCOME',
        { what: `the write to ${path}` },
        `the write to ${path} may or may not have taken effect (${reason}): look at the table before you repeat it`,
        { cause },
      )
    }
  }
}
