import { OVERSIZED_FILE, type Fragment } from '../../rdd/plan/fragment.ts'
import { printColumns } from '../../rows/types/duckdb-types.ts'
import { Database } from '../duckdb/database.ts'
import { checkFreeSpace, diskFull, spareBytesIn } from '../duckdb/disk-space.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import { parseFragment, type TypedFragment } from '../duckdb/typed-plan.ts'
import { avoidFaults } from '../parser/faults/avoid-faults.ts'
import { InputViews } from './input-views.ts'
import { OversizedFile } from './output/result-copies.ts'
import { rowsOf } from './row-values.ts'
import { savedFiles } from './output/saved-files.ts'
import { DuckError, LONE_SURROGATE, sqlFailed, SURROGATE_ADVICE } from '../duckdb/sql-errors.ts'
import { renamed } from '../duckdb/sql-text.ts'
import { defineFunctions } from '../udf/define-functions.ts'
import type { UdfDefinition } from '../udf/definition.ts'
import { upgradeFragment } from '../upgrade/upgrade-fragment.ts'
import { withinMemory } from './within-memory.ts'
import { bucketRowsOf, exchangePairs, writeExchange, type WriteBuffers } from './output/written-files.ts'
import { declareWarnings, reportWarnings } from '../duckdb/row-warnings.ts'
import { TaskProfile } from './task-profile.ts'
import type { UdfProfile } from '../../rdd/plan/schema/step-profile.ts'
import { savedVectors } from './output/saved-vectors.ts'

/** Runs one task of a fragment in DuckDB, and yields the elements for its kind of output. */
export async function* runFragment(
  planned: Fragment,
  host: FragmentHost,
  signal: AbortSignal,
  functions: ReadonlyMap<string, UdfDefinition> = new Map(),
): AsyncGenerator<readonly unknown[], void> {
  const parsed = parseFragment(planned)
  const { settings } = parsed
  await using database = await Database.open({
    version: settings.version,
    prefix: host.native.pathPrefix,
    signal,
    functions,
  })
  let asFileError: InputViews['asFileError'] | undefined
  const profile = new TaskProfile(database)
  let udfs: UdfProfile[] = []
  try {
    const spareBytes = spareBytesIn(database.directory(), host)
    checkFreeSpace(parsed.fetchedBytes, database.directory(), host)
    // Rounded, so that the setting rarely changes between tasks.
    const spillBytes = Number(spareBytes.toPrecision(2))
    await database.applySettings(settings)
    udfs = defineFunctions(database, functions)
    if (parsed.traits.readsPartNumber) database.runLater(`SET VARIABLE __part = ${host.partition}`)
    const warnings = (parsed.output.kind === 'file' && parsed.output.warnings) || []
    await declareWarnings(warnings, database)
    const fragment = await upgradeFragment(parsed, database)
    const views = new InputViews(database, fragment, host, signal)
    asFileError = error => views.asFileError(error)
    yield* withinMemory({
      database,
      fragment: { ...fragment, sql: await avoidFaults(fragment.sql, database, settings.functions) },
      host: { ...host, awaitMemory: bytes => profile.time('memoryWaitMs', () => host.awaitMemory(bytes)) },
      spillBytes,
      profile,
      stage: inBatches => profile.time('fetchMs', () => views.create(inBatches)),
      outputOf: (sql, buffers) => outputOf(database, { ...fragment, sql }, host, buffers),
    })
    database.onStatementEnd = undefined
    await views.reportSuspects()
    await reportWarnings(warnings, database, host)
  } catch (error) {
    if (error instanceof OversizedFile) return yield [OVERSIZED_FILE]
    if (
      error instanceof Error &&
      /^ENOSPC|IO Error.*No space left|max_temp_directory_size/s.test(error.message)
    )
      throw diskFull(host, 0, 'has filled the disk of its peer')
    if (!(error instanceof DuckError)) throw error
    throw (await asFileError?.(error)) ?? sqlFailed(withAdvice(error.reason))
  } finally {
    host.addProfile?.(profile.finish(udfs))
  }
}

function withAdvice(reason: string): string {
  if (LONE_SURROGATE.test(reason)) return `${reason}; ${SURROGATE_ADVICE}`
  if (reason.startsWith('Overflow in HUGEINT addition'))
    return `${reason}. If this is a sum of decimals, cast them to a smaller scale, as in sum(price::DECIMAL(38, 2))`
  // A column of JSON files may be inferred as JSON in one batch, and as text in the next.
  if (!reason.startsWith('Malformed JSON at byte')) return reason
  return (
    `${reason}. If the column is plain text, as JSON strings with a few numbers among them are, use it without ` +
    `JSON functions, or read it as JSON with read_json(path, columns = {'name': 'JSON', …}), or a DataFrame's option schema. ` +
    `With { orNull: true }, parseJson() and jsonValue() give NULL instead`
  )
}

async function* outputOf(
  database: Database,
  { sql, columns, output }: TypedFragment,
  host: FragmentHost,
  buffers: WriteBuffers | undefined,
): AsyncGenerator<readonly unknown[], void> {
  switch (output.kind) {
    case 'rows':
      return yield* rowsOf(database, sql, columns, output.options, host)
    case 'columns':
      yield printColumns(await database.describe(`FROM (${sql})`))
      return
    case 'file': {
      const rows = yield* savedFiles(database, sql, columns, output, host, buffers)
      return host.countSaved?.(rows)
    }
    case 'vectors':
      return yield* savedVectors(database, sql, output.files, host)
    case 'exchange': {
      const written = await writeExchange(
        database,
        renamed(sql, columns),
        columns,
        output,
        host.partition,
        buffers,
      )
      host.countSaved?.(written.rows)
      const bucketRows = output.countsBuckets && (await bucketRowsOf(written))
      for (const pair of exchangePairs(written, output.sizesBucket, bucketRows)) yield [pair]
    }
  }
}
