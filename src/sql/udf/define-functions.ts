import type { DuckDBType } from '@duckdb/node-api'
import { jsonText } from '../../rdd/io/formats/json-text.ts'
import { Mismatch, writerOf } from '../../rdd/io/formats/parquet/writer/column-writers.ts'
import { described } from '../../rdd/io/formats/parquet/writer/row-errors.ts'
import { parseColumnType, SQL_NAMES, type ColumnType } from '../../rdd/io/formats/schema/column-types.ts'
import { failedWith } from '../../rdd/task/failed-element.ts'
import { isPromise, notAwaited } from '../../rows/values/awaited.ts'
import type { Database } from '../duckdb/database.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import type { VectorFunction } from '../duckdb/function-slots.ts'
import { loadBindings, type Library } from '../duckdb/library.ts'
import { sqlFailed } from '../duckdb/sql-errors.ts'
import { valueConverter } from '../duckdb/value-converter.ts'
import { vectorValues } from '../duckdb/vector-values.ts'
import type { UdfDefinition } from './definition.ts'
import { fillVector } from './result-vectors.ts'

type Host = Pick<FragmentHost, 'warn'>

/** Rows have these as text, which only a cast in SQL can produce. */
const NEEDS_CAST = /STRUCT\("" |MAP\(TIMESTAMP WITH TIME ZONE|^GEOMETRY/

/**
 * Lets the database's queries call JavaScript functions, until it is disposed. A statement in which one throws fails with
 * that very error. Open the database with the same `functions`, so that it can reuse an instance.
 */
export function defineFunctions(
  database: Database,
  functions: ReadonlyMap<string, UdfDefinition>,
  host: Host,
): void {
  const defined = new Map<string, VectorFunction>()
  for (const [name, definition] of functions) {
    const { fn, site } = definition
    const known = name.startsWith('__udf') ? fn.name : name
    const label =
      known === '' ? `the function${site === undefined ? '' : ` at ${site}`}` : `the function ${known}()`
    const type = parseColumnType(label, definition.returns)
    defined.set(name, {
      returns: definition.returns,
      type: duckType(database.library, type),
      call: vectorCall(database.library, definition, type, label, host),
    })
  }
  if (defined.size > 0) database.define(defined)
}

function duckType(duckdb: Library, type: ColumnType): DuckDBType {
  const of = (inner: ColumnType): DuckDBType => duckType(duckdb, inner)
  if (type.kind === 'list') return duckdb.LIST(of(type.item))
  if (type.kind === 'map') return duckdb.MAP(of(type.key), of(type.value))
  if (type.kind === 'decimal') return duckdb.DECIMAL(type.precision, type.scale)
  if (type.kind === 'struct')
    return new duckdb.DuckDBStructType([...type.fields.keys()], Array.from(type.fields.values(), of))
  const name = SQL_NAMES[type.name]
  if (name === 'JSON') return duckdb.DuckDBVarCharType.create(name)
  return duckdb[name === 'TIMESTAMP WITH TIME ZONE' ? 'TIMESTAMPTZ' : name]
}

function vectorCall(
  duckdb: Library,
  { fn, callsOnNull, returns }: UdfDefinition,
  type: ColumnType,
  label: string,
  host: Host,
): VectorFunction['call'] {
  const api = loadBindings()
  const warn = (topic: string): void =>
    host.warn(
      topic,
      `${label} gets timestamps with microseconds or nanoseconds, which a Date drops: cast them to VARCHAR to keep all digits, or to TIMESTAMP_MS`,
    )
  const convert = valueConverter(duckdb, label, {}, { warn }, (value, holder) => {
    throw sqlFailed(
      `${label} gets ${String(value)}, which no ${holder} holds exactly: cast the argument to VARCHAR`,
    )
  })
  const reader = { duckdb, api, convert }
  const { leaves, add } = writerOf(type, {
    path: [label],
    definition: 0,
    repetition: 0,
    toJson: value => jsonText(value, label.replace(/\(\)$/, '')),
  })

  function addResults(columns: unknown[][], count: number): void {
    const args: unknown[] = columns.map(() => null)
    try {
      for (let row = 0; row < count; row++) {
        let isCalled = true
        for (let at = 0; at < args.length; at++)
          if ((args[at] = columns[at]![row]) === null) isCalled = callsOnNull
        const result: unknown = !isCalled ? null : args.length === 1 ? fn(args[0]) : fn(...args)
        if (isPromise(result)) {
          // Its rejection would end the worker.
          result.then(undefined, () => undefined)
          throw notAwaited(label)
        }
        add(result, 0)
      }
    } catch (error) {
      failedWith(error, args.length === 1 ? args[0] : args)
      if (!(error instanceof Mismatch)) throw error
      const place = error.path.length === 0 ? '' : ` at ${error.path.join('.')}`
      throw sqlFailed(
        `${label} is declared to return ${returns}, but returned ${described(error.value)}${place}: ${error.message}`,
      )
    }
  }

  return (input, output) => {
    const size = api.data_chunk_get_size(input)
    const vectors = Array.from({ length: api.data_chunk_get_column_count(input) }, (_, at) => {
      const handle = api.data_chunk_get_vector(input, at)
      const given: DuckDBType = duckdb.DuckDBLogicalType.create(api.vector_get_column_type(handle)).asType()
      if (NEEDS_CAST.test(String(given)))
        throw sqlFailed(`${label} cannot get a ${String(given)}: cast the argument to VARCHAR`)
      return { handle, type: given, size }
    })
    const rows = Array.from({ length: size }, (_, row) => row)
    for (const leaf of leaves) leaf.clear()
    addResults(
      vectors.map(vector => vectorValues(reader, vector, rows)),
      rows.length,
    )
    fillVector(api, output, type, [...leaves], undefined)
  }
}
