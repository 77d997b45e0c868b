import { FRAGMENT_BYTES_MIN } from '../../rdd/plan/fragment.ts'
import type { Database } from '../duckdb/database.ts'
import { isOvercommitted, batchingBytes, shareBytes, type FragmentHost } from '../duckdb/fragment-host.ts'
import { sliceBytesFor } from '../duckdb/long-rows.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'
import { copiedFiles, groupsToCopy } from './output/copied-groups.ts'
import { emptyOutput } from './output/empty-output.ts'
import { isOutOfMemory, queryTooLarge } from './memory-errors.ts'
import { DuckError } from '../duckdb/sql-errors.ts'
import { hasLongRows, rowBytesOf, type StagedInput } from './staged-input.ts'
import { attemptsOf, fillsMemory, isSliced, isStreamed, type Attempt } from './task-attempts.ts'
import { canSlice, computeInSlices } from './task-slices.ts'
import type { WriteBuffers } from './output/written-files.ts'
import type { TaskProfile } from './task-profile.ts'

/** Runs a fragment's task, and retries with strategies that need less memory when it runs out. */

const MIB = 2 ** 20
/** An idle DuckDB retains its memory. Where memory is short, it is closed once its tasks have retained more than this. */
const IDLE_BYTES_MAX = 64 * MIB
/** The same limit as a fraction of a worker's share, which is lower on a small peer. */
const IDLE_FRACTION_MAX = 1 / 8
/**
 * Thresholds for returning freed memory to the system. That is slow, so only tasks under memory pressure do it early.
 */
const ALLOCATOR_FLUSH = { early: '16MiB', late: '512MiB' } as const
/** Write buffers for large steps. They are equal on all peers, so that plain attempts write identical exchanges. */
const BUFFERS = { exchangeBytes: 32 * MIB, flushRows: 65_536, flushBytes: 16 * MIB } as const
/** Caps a saved row group at this fraction of the task's memory, so that a similar task can read it back. */
const SAVED_GROUP_FRACTION = 1 / 16
/** For a query that computes long rows from short ones. With narrow rows, the writer would create too many row groups. */
const LAST_BUFFERS = { exchangeBytes: 4 * MIB, flushRows: 1 } as const

export interface FragmentTask {
  database: Database
  fragment: TypedFragment
  host: FragmentHost
  /** The disk space that DuckDB may use for spilling. */
  spillBytes: number
  profile: TaskProfile
  /**
   * Fetches the inputs, and creates their views. That takes memory too, so it waits for the first grant.
   * @param inBatches Rewrites all inputs that allow it as small files, not only those that clearly need it.
   */
  stage(inBatches: boolean): Promise<StagedInput[]>
  /** Converts the rows of a query to the task's output elements. */
  outputOf(sql: string, buffers: WriteBuffers | undefined): AsyncIterable<readonly unknown[]>
}

/** @throws TASK_MEMORY */
export async function* withinMemory(task: FragmentTask): AsyncGenerator<readonly unknown[], void> {
  const { database, fragment, host } = task
  const groups = await groupsToCopy(fragment, host)
  if (groups !== undefined) return yield* copiedFiles(groups, fragment, host)
  const { output, splitBy = [] } = fragment
  // Emitted rows cannot be retracted, so a task that may need slicing materializes its result first.
  const isAtRisk =
    output.kind === 'rows' && splitBy.length > 0 && fillsMemory(fragment, host) && !isStreamed(fragment)
  const sliceBytes = sliceBytesFor(batchingBytes(host))
  const idleBytesMax = Math.min(IDLE_BYTES_MAX, IDLE_FRACTION_MAX * shareBytes(host))
  let inputs: StagedInput[] = []
  let failed = { limitBytes: 0, isComputed: false }
  let hasEmitted = false
  for await (const granted of attemptsOf(fragment, host)) {
    const isSplit = isSliced(granted)
    const isTight = isSplit || fillsMemory(fragment, host)
    if (isSplit) database.discard()
    if (isTight) {
      database.discardWhenIdle()
      host.economize(granted.bytes)
    }
    inputs = await task.stage(isSplit)
    const known = await emptyOutput(fragment, inputs)
    if (known !== undefined) {
      for (const element of known) yield [element]
      return
    }
    const isLong = hasLongRows(inputs)
    // Only a single thread can limit its buffers in bytes.
    const attempt = isLong && output.kind !== 'rows' ? { ...granted, threads: 1 } : granted
    let { sql } = fragment
    try {
      await configure(task, attempt, isTight)
      if (isLong || isSplit) keepVectorsSmall(database)
      if (host.addProfile !== undefined) task.profile.restart()
      if (isSplit ? canSlice(fragment) : isAtRisk)
        sql = await computeInSlices(database, fragment, inputs, { sliceBytes, isSplit })
      for await (const elements of task.outputOf(sql, buffersFor(fragment, attempt, inputs))) {
        hasEmitted = true
        yield elements
      }
      return
    } catch (error) {
      const wantsDisk =
        attempt.way === 'trial' && error instanceof DuckError && error.kind === 'Out of Memory'
      if (!wantsDisk && !isOutOfMemory(error)) throw error
      failed = { limitBytes: attempt.bytes, isComputed: sql !== fragment.sql }
      if (hasEmitted) break
    } finally {
      // A new instance costs a task about 25 ms.
      const isShort = isTight || isOvercommitted(host)
      if (isShort && database.grownBytes > idleBytesMax) database.discard()
    }
  }
  database.discard()
  throw queryTooLarge(fragment, inputs, host.operator, failed)
}

async function configure(
  { database, spillBytes }: FragmentTask,
  { way, bytes, threads }: Attempt,
  isTight: boolean,
): Promise<void> {
  await database.set(
    'allocator_bulk_deallocation_flush_threshold',
    isTight ? ALLOCATOR_FLUSH.early : ALLOCATOR_FLUSH.late,
  )
  await database.set('max_temp_directory_size', `${way === 'trial' ? 0 : spillBytes}B`)
  await database.set('preserve_insertion_order', 'true')
  await database.set('threads', String(threads))
  await database.set('memory_limit', `${bytes}B`)
}

/** Filters, joins and streamed results would otherwise collect small vectors. The settings end with the connection. */
function keepVectorsSmall(database: Database): void {
  // With several threads and a buffer of one byte, DuckDB spins forever instead of returning ordered rows.
  database.runLater(`SET enable_caching_operators = false; SET streaming_buffer_size = '16B'`)
}

/** Undefined if DuckDB's defaults will do. */
function buffersFor(
  { weightBytes = 0 }: TypedFragment,
  attempt: Attempt,
  inputs: readonly StagedInput[],
): WriteBuffers | undefined {
  const isLong = hasLongRows(inputs)
  const isSmall = weightBytes <= FRAGMENT_BYTES_MIN && !isLong && !isSliced(attempt)
  if (isSmall || attempt.threads > 1) return undefined
  const buffers = {
    exchangeBytes: BUFFERS.exchangeBytes,
    flushRows: Math.min(BUFFERS.flushRows, Math.ceil(BUFFERS.flushBytes / rowBytesOf(inputs))),
    savedBytes: SAVED_GROUP_FRACTION * attempt.bytes,
    isSliced: isSliced(attempt),
    hasLongRows: isLong,
  }
  return attempt.way === 'borrowing' ? { ...buffers, ...LAST_BUFFERS } : buffers
}
