import { FRAGMENT_BYTES_MIN } from '../../rdd/plan/fragment.ts'
import type { Database } from '../duckdb/database.ts'
import { isOvercommitted, type FragmentHost } from '../duckdb/fragment-host.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'
import { inputTooLarge, isOutOfMemory, queryTooLarge } from './memory-errors.ts'
import { DuckError } from '../duckdb/sql-errors.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { attemptsOf, fillsMemory, isStreamed, type Attempt } from './task-attempts.ts'
import { computeInSlices } from './task-slices.ts'
import type { WriteBuffers } from './written-files.ts'

/** Runs a fragment's task, and retries with strategies that need less memory when it runs out. */

const MIB = 2 ** 20
/** An idle DuckDB retains its memory. On an overcommitted peer, it is closed after a task that used more than this. */
const IDLE_BYTES_MAX = 64 * MIB
/**
 * Thresholds for returning freed memory to the system. That is slow, so only tasks under memory pressure do it early.
 */
const ALLOCATOR_FLUSH = { early: '16MiB', late: '512MiB' } as const
/** Write buffers for large steps. They are equal on all peers, so that plain attempts write identical exchanges. */
const BUFFERS = { exchangeBytes: 32 * MIB, flushRows: 65_536 } as const
/** Caps a saved row group at this fraction of the task's memory, so that a similar task can read it back. */
const SAVED_GROUP_FRACTION = 1 / 16
/** A last resort: the writer buffers metadata for each row group, and narrow rows would create too many. */
const WIDE_ROW_BUFFERS = { exchangeBytes: 4 * MIB, flushRows: 2_048 } as const
/** DuckDB's default. Up to this many PIVOT columns, it uses a faster plan that ignores an aggregate's FILTER. */
const PIVOT_FILTER_THRESHOLD = '20'

export interface FragmentTask {
  database: Database
  fragment: TypedFragment
  host: FragmentHost
  signal: AbortSignal
  /** The disk space that DuckDB may use for spilling. */
  spillBytes: number
  /** Fetches the inputs. That takes memory too, so it waits for the first grant. */
  stage(): Promise<void>
  /** Converts the rows of a query to the task's output elements. */
  outputOf(sql: string, buffers: WriteBuffers | undefined): AsyncIterable<readonly unknown[]>
}

/** @throws TASK_MEMORY */
export async function* withinMemory(task: FragmentTask): AsyncGenerator<readonly unknown[], void> {
  const { database, fragment, host, signal } = task
  const { output, splitBy = [] } = fragment
  // Emitted rows cannot be retracted, so a task that may need slicing materializes its result first.
  const isAtRisk = output.kind === 'rows' && fillsMemory(fragment, host) && !isStreamed(fragment)
  const residentBytes = process.memoryUsage.rss()
  let staging: Promise<void> | undefined
  let failed = { limitBytes: 0, isComputed: false }
  let hasEmitted = false
  for await (const attempt of attemptsOf(fragment, host, signal)) {
    const isFrugal = attempt.way === 'frugal'
    const isTight = isFrugal || fillsMemory(fragment, host)
    if (isTight) {
      database.discard()
      host.economize(attempt.bytes)
    }
    await (staging ??= task.stage())
    let { sql } = fragment
    try {
      await configure(task, attempt, isTight)
      if (isFrugal) await copyFiles(task, attempt.bytes)
      if (splitBy.length > 0 && (isFrugal || isAtRisk))
        sql = await computeInSlices(database, fragment, isFrugal)
      for await (const elements of outputOf(task, sql, attempt)) {
        hasEmitted = true
        yield elements
      }
      if (isOvercommitted(host) && process.memoryUsage.rss() > residentBytes + IDLE_BYTES_MAX)
        database.discard()
      return
    } catch (error) {
      const wantsDisk =
        attempt.way === 'trial' && error instanceof DuckError && error.kind === 'Out of Memory'
      if (!wantsDisk && !isOutOfMemory(error)) throw error
      failed = { limitBytes: attempt.bytes, isComputed: sql !== fragment.sql }
      if (hasEmitted) break
    }
  }
  database.discard()
  throw queryTooLarge(fragment, host.operator, failed)
}

async function configure(
  { database, fragment, spillBytes }: FragmentTask,
  { way, bytes, threads }: Attempt,
  isTight: boolean,
): Promise<void> {
  await database.set(
    'allocator_bulk_deallocation_flush_threshold',
    isTight ? ALLOCATOR_FLUSH.early : ALLOCATOR_FLUSH.late,
  )
  await database.set('max_temp_directory_size', `${way === 'trial' ? 0 : spillBytes}B`)
  await database.set('preserve_insertion_order', 'true')
  const hasPivotFilter = /\bpivot(?:_wider)?\b/i.test(fragment.sql) && /\bfilter\b/i.test(fragment.sql)
  await database.set('pivot_filter_threshold', hasPivotFilter ? '0' : PIVOT_FILTER_THRESHOLD)
  await database.set('threads', String(threads))
  await database.set('memory_limit', `${bytes}B`)
}

async function* outputOf(
  task: FragmentTask,
  sql: string,
  { way, bytes, threads }: Attempt,
): AsyncGenerator<readonly unknown[], void> {
  const { weightBytes = 0, output } = task.fragment
  const isFrugal = way === 'frugal'
  if (threads > 1 || (!isFrugal && weightBytes <= FRAGMENT_BYTES_MIN))
    return yield* task.outputOf(sql, undefined)
  const buffers = { ...BUFFERS, savedBytes: SAVED_GROUP_FRACTION * bytes, isFrugal }
  try {
    yield* task.outputOf(sql, buffers)
  } catch (error) {
    // Retrying is safe, because an exchange is fully written before any of it is emitted.
    if (!isFrugal || output.kind !== 'exchange' || !isOutOfMemory(error)) throw error
    yield* task.outputOf(sql, { ...buffers, ...WIDE_ROW_BUFFERS })
  }
}

/**
 * Copies file inputs into tables. The Parquet reader needs memory for whole pages, which a sort or join may not leave,
 * whereas DuckDB's own tables are read in small blocks and can spill.
 */
async function copyFiles({ database, fragment, host }: FragmentTask, limitBytes: number): Promise<void> {
  for (const [at, { name, source }] of fragment.inputs.entries()) {
    if (source.kind !== 'files') continue
    try {
      await database.run(`CREATE TEMP TABLE __copy${at} AS FROM ${identifier(name)}`)
    } catch (error) {
      throw isOutOfMemory(error) ? inputTooLarge(source.scan, host.operator, limitBytes) : error
    }
    await database.run(`CREATE OR REPLACE TEMP VIEW ${identifier(name)} AS FROM __copy${at}`)
  }
}
