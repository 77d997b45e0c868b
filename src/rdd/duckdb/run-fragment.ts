import { ShoalError } from '../../base/errors.ts'
import type { Fragment } from '../plan/fragment.ts'
import { Database } from './database.ts'
import { checkRoom, diskFull, spareBytesIn } from './disk-room.ts'
import type { FragmentHost } from './fragment-host.ts'
import { InputViews } from './input-views.ts'
import { loadLibrary } from './library.ts'
import { sweepCopies } from './parquet-copy.ts'
import { rowsOf } from './row-values.ts'
import { DuckError, sqlFailed } from './sql-errors.ts'
import { renamed } from './sql-text.ts'
import { exchangePairs, takePieces, writeExchange, writeFile } from './written-files.ts'

const MIB = 2 ** 20
/** DuckDB cannot read text or join with less, so it gets this much whatever the peer grants. */
const MEMORY_BYTES_MIN = 96 * MIB
/** With less for each, more threads only run out of memory sooner. */
const THREAD_BYTES = 256 * MIB
/** Copies of Parquet columns wait for the next query in this part of the spare disk, and in no more than so much. */
const COPIES = { diskShare: 1 / 4, bytesMax: 8_192 * MIB } as const

/** Runs one task of a fragment, and gives the elements that its output asks for. */
export async function* runFragment(
  fragment: Fragment,
  host: FragmentHost,
  signal: AbortSignal,
): AsyncGenerator<readonly unknown[], void> {
  const { settings } = fragment
  await using database = await Database.open(loadLibrary(settings.version), {
    prefix: host.native.pathPrefix,
    signal,
  })
  const views = new InputViews(database, fragment, host, signal)
  try {
    const spareBytes = spareBytesIn(database.directory(), host)
    checkRoom(fragment.fetchedBytes, database.directory(), host)
    // Rounded, it seldom changes from task to task.
    await database.set('max_temp_directory_size', `${Number(spareBytes.toPrecision(2))}B`)
    await database.adopt(settings)
    await views.create().finally(() => {
      const { copiesDirectory } = host.native
      if (copiesDirectory !== undefined && views.staged.size > 0)
        void sweepCopies(copiesDirectory, Math.min(COPIES.diskShare * spareBytes, COPIES.bytesMax))
    })
    yield* withinMemory(database, fragment, host)
    await views.warn()
  } catch (error) {
    if (
      error instanceof Error &&
      /^ENOSPC|IO Error.*No space left|max_temp_directory_size/s.test(error.message)
    )
      throw diskFull(host, 0, 'has filled the disk of its peer')
    if (!(error instanceof DuckError)) throw error
    throw (await views.blame(error)) ?? sqlFailed(error.reason)
  }
}

/** Tries with the task's share of the memory, and then with all that the peer has left. */
async function* withinMemory(
  database: Database,
  fragment: Fragment,
  host: FragmentHost,
): AsyncGenerator<readonly unknown[], void> {
  const { workers, tasksBytes } = host.native
  const isAlone = host.partitions === 1
  let bytes = granted(host, isAlone ? tasksBytes : tasksBytes / workers)
  // One thread writes the same bytes in every attempt, as an exchange must.
  const mayShare = isAlone && fragment.output.kind !== 'exchange'
  let threads = mayShare ? Math.max(1, Math.min(workers, Math.floor(bytes / THREAD_BYTES))) : 1
  for (let hasGiven = false; ;) {
    try {
      await database.set('threads', String(threads))
      await database.set('memory_limit', `${bytes}B`)
      for await (const elements of outputOf(database, fragment, host)) {
        hasGiven = true
        yield elements
      }
      return
    } catch (error) {
      if (
        !(error instanceof DuckError) ||
        error.kind !== 'Out of Memory' ||
        error.reason.includes('max_temp_directory_size')
      )
        throw error
      const most = granted(host, tasksBytes)
      if (hasGiven || (most <= bytes && threads === 1)) throw outOfMemory(host.operator, bytes)
      bytes = most
      threads = 1
    }
  }
}

function granted(host: FragmentHost, wantedBytes: number): number {
  for (let bytes = Math.floor(wantedBytes); bytes >= MIB; bytes = Math.floor(bytes * 0.75))
    if (host.reserve(bytes)) return Math.max(bytes, MEMORY_BYTES_MIN)
  return MEMORY_BYTES_MIN
}

async function* outputOf(
  database: Database,
  { sql, columns, output }: Fragment,
  host: FragmentHost,
): AsyncGenerator<readonly unknown[], void> {
  switch (output.kind) {
    case 'rows':
      return yield* rowsOf(database, sql, columns, output.options)
    case 'columns':
      yield await database.describe(`FROM (${sql})`)
      return
    case 'file': {
      const { path } = await writeFile(database, `FROM ${renamed(sql, columns)}`, output.options)
      for (const piece of takePieces(path)) yield [piece]
      return
    }
    case 'exchange': {
      const written = await writeExchange(
        database,
        renamed(sql, columns),
        columns,
        output.cut,
        host.partition,
      )
      for (const pair of exchangePairs(written, output.sizesBucket)) yield [pair]
    }
  }
}

function outOfMemory(operator: string, limitBytes: number): ShoalError {
  return new ShoalError(
    'TASK_MEMORY',
    { operator, bytes: limitBytes, limitBytes },
    `${operator} needs more than ${Math.round(limitBytes / MIB)} MiB of memory at once. Sorts, joins and groups use the disk, but ` +
      `list(), string_agg() and median() hold all their values: use approx_quantile() or smaller groups, or give peers more --memory`,
  )
}
