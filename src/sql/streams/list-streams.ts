import { ignoring, ShoalError, toWire } from '../../base/errors.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import type { FileResolver } from '../../rdd/plan/ports/job-runner.ts'
import { shownPath } from '../../rdd/plan/remote-access.ts'
import { CHECKPOINTS, decodeRecord, recordName, sessionOf, type CheckpointHead } from './checkpoint-record.ts'
import { checkpointPath, holderOf, loadCheckpoint, revokeLease, sequencesOf } from './checkpoint-store.ts'
import type { CheckpointState } from './checkpoint.machine.ts'
import { waitingFiles } from './files/unprocessed.ts'
import { waitingVersions } from './waiting-versions.ts'

/**
 * Lists and removes streams. A stream reads a growing source in batches. All that is stored of it is its checkpoint: a
 * directory of numbered records, which one program at a time holds by a lease.
 */

const LISTED_FILES_MAX = 20
const LISTED_OFFSETS_MAX = 100
const UNITS = { files: 'file', table: 'version', rows: 'row', ranges: 'offset' } as const

/** A checkpoint of `newFiles`, `tableChanges`, `newRows` or `newRanges`. */
export interface StreamStatus {
  /** The name of the checkpoint. */
  name: string
  /** Tells it from an earlier checkpoint of that name. The jobs of its batches have it in `batch`. */
  id?: string
  /** The pattern of its files, the path of its table, or the name that `newRanges` was given. */
  source?: string
  /** The live program that holds it: `run ID`, or `process PID on HOST`. */
  holder?: string
  /** The submitted run that used it last, if that has failed: its id, and when it ended. */
  failedRun?: { jobId: string; endedMs: number }
  /** The `txnVersion` of the last finished batch, and its time. */
  lastBatch?: { number: number; doneMs: number }
  /**
   * Up to 20 finished batches, oldest first. `size` counts their files, versions, rows or offsets. `writtenRows` counts the
   * rows that writes with their `txn` have added, changed or deleted, in the run that finished them.
   */
  recentBatches?: {
    number: number
    size: number
    doneMs: number
    durationMs: number
    writtenRows?: number | undefined
  }[]
  /** The programs that ran those batches, and the latest holder. The id of each of their jobs is `SESSION/NUMBER`. */
  sessions?: string[]
  /** What is not processed yet. For `newRows`, `newRanges` and files outside the mesh, it is as of the last batch. */
  backlog?: { count: number; unit: 'file' | 'version' | 'row' | 'offset'; isCurrent: boolean }
  /** For `newRanges`: the first offset that is not processed, in decimal digits, for up to 100 keys. */
  offsets?: { key: string; offset: string }[]
  /** For `newFiles`: how many files are set aside because they cannot be parsed. */
  badFiles?: number
  /** Up to 20 of them, if there are any. `streamFiles` lists all. */
  someBadFiles?: { path: string; reason: string }[]
  /** Why fields are missing: the checkpoint is damaged, or its source cannot be read. */
  error?: string
}

/** Sorted by name. One checkpoint is in memory at a time. */
export async function listStreams(files: FileResolver, options: AbortOptions): Promise<StreamStatus[]> {
  const entries = await files.store.list(CHECKPOINTS, options)
  const streams = entries.filter(entry => entry.isDirectory).map(({ name }): StreamStatus => ({ name }))
  const holders: Promise<void>[] = []
  for (const stream of streams) {
    const fail = (error: unknown): void => void (stream.error = toWire(error).message)
    const state = await loadCheckpoint(files, stream.name, options).catch(fail)
    if (state === undefined) continue
    addProgress(stream, state)
    // Each of these may wait for a program's next heartbeat, so they run together.
    holders.push(addHolder(stream, files, state.head, options).catch(fail))
    await addBacklog(stream, files, state, options).catch(fail)
  }
  await Promise.all(holders)
  for (const { name, ...run } of (await files.store.failedStreams?.(options)) ?? []) {
    const stream = streams.find(each => each.name === name)
    if (stream !== undefined) stream.failedRun = run
  }
  options.signal?.throwIfAborted()
  return streams
}

/** Adds what the checkpoint itself records. */
function addProgress(stream: StreamStatus, { head, excluded }: CheckpointState): void {
  const { source, batch, doneMs, recent = [], offsets } = head
  stream.id = head.id
  stream.source = shownPath(source.name)
  if (doneMs !== undefined) stream.lastBatch = { number: batch - 1, doneMs }
  stream.recentBatches = recent.map(({ session: _session, ...figures }) => figures)
  stream.sessions = [...new Set([...recent.map(({ session }) => session), sessionOf(head)])]
  if (offsets !== undefined)
    stream.offsets = offsets.filter(({ isGone }) => !isGone).slice(0, LISTED_OFFSETS_MAX)
  const bad = [...excluded.values()].filter(({ status }) => status === 'bad')
  if (source.kind === 'files') stream.badFiles = bad.length
  if (bad.length > 0)
    stream.someBadFiles = bad.slice(-LISTED_FILES_MAX).map(({ path, reason = '' }) => ({ path, reason }))
}

/** A program that has died leaves its lease behind, but is not shown as the holder. */
async function addHolder(
  stream: StreamStatus,
  files: FileResolver,
  head: CheckpointHead,
  options: AbortOptions,
): Promise<void> {
  const holder = await holderOf(files, stream.name, head, options)
  if (holder === undefined || (await files.store.hasSessionEnded?.(head.lease, options))) return
  stream.holder = holder.run === undefined ? `process ${holder.pid} on ${holder.host}` : `run ${holder.run}`
}

/** Counts what waits in a source within the mesh. For other sources, it takes the count that the last batch recorded. */
async function addBacklog(
  stream: StreamStatus,
  files: FileResolver,
  state: CheckpointState,
  options: AbortOptions,
): Promise<void> {
  const { source, unfinished, remaining } = state.head
  // The name comes from a stored file, so it must not direct this process to its own disk or to S3.
  const isCurrent = (source.kind === 'files' || source.kind === 'table') && source.name.startsWith('/')
  const unit = UNITS[source.kind]
  const recorded = unfinished === undefined ? remaining : unfinished.size + unfinished.remaining
  const countWaiting = (): Promise<number> =>
    unit === 'file' ? waitingFiles(files, state, options) : waitingVersions(files, state.head, options)
  const count = isCurrent ? await countWaiting() : recorded
  if (count !== undefined) stream.backlog = { count, unit, isCurrent }
}

/** @throws NOT_FOUND, CHECKPOINT_HELD */
export async function removeStream(files: FileResolver, name: string, options: AbortOptions): Promise<void> {
  const path = checkpointPath(name)
  // The latest record names the holder, also if an earlier one is damaged.
  const latest = (await sequencesOf(files, name, options)).at(-1) ?? 0
  const content = await files.store.read(`${path}/${recordName(latest)}`, options)
  const record = content && (await decodeRecord(name, content).catch(ignoring('CHECKPOINT_INVALID')))
  if (record !== undefined) await revokeLease(files, name, record.head, options)
  if (await files.store.remove(path, options)) return
  throw new ShoalError('NOT_FOUND', { path }, `there is no checkpoint ${name}: \`shoal streams\` lists them`)
}
