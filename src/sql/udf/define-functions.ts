import type { DuckDBType } from '@duckdb/node-api'
import { invariant } from '../../base/errors.ts'
import type { Origin } from '../../closure/analysis/values.ts'
import { watchedCallback } from '../../closure/index.ts'
import { jsonText } from '../../rdd/io/formats/json-text.ts'
import { Mismatch, writerOf } from '../../rdd/io/formats/parquet/writer/column-writers.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import { isBigintAt, mistakeOf, pathText, type NumericPart } from '../../rdd/optimizer/integer-mistakes.ts'
import { abbreviate, failedWith } from '../../rdd/task/failed-element.ts'
import { isPromise, notAwaited } from '../../rows/values/awaited.ts'
import { containsKind, containsType, isUnnamedStruct, type DataType } from '../../rows/types/data-type.ts'
import { parseDeclaredType, type DeclaredType } from '../../rows/types/declared-types.ts'
import { parseSqlType, sqlName } from '../../rows/types/duckdb-types.ts'
import type { Database } from '../duckdb/database.ts'
import type { VectorFunction } from '../duckdb/function-slots.ts'
import { loadBindings, type Library } from '../duckdb/library.ts'
import { sqlFailed } from '../duckdb/sql-errors.ts'
import { valueConverter } from '../duckdb/values/value-converter.ts'
import { repeatedStrings, vectorValues, type Repeats, type Vector } from '../duckdb/values/vector-values.ts'
import { BATCH_BYTES, batchesOf } from '../duckdb/values/vector-batches.ts'
import type { UdfDefinition } from './definition.ts'
import { ResultStrings } from './result-strings.ts'
import { fillVector } from './result-vectors.ts'
import type { UdfProfile } from '../../rdd/plan/schema/step-profile.ts'

/** The rows of a full vector. */
const ROWS = Array.from({ length: 2_048 }, (_, row) => row)
/** How many texts of a vector `isRepeatable` may try. */
const TRIALS_MAX = 8

/**
 * Lets queries call the functions that the database was opened with. A statement fails with whatever one throws.
 * @returns the calls and time of each, which grow as statements run
 */
export function defineFunctions(db: Database, given: ReadonlyMap<string, UdfDefinition>): UdfProfile[] {
  const functions = new Map<string, VectorFunction>()
  const profiles: UdfProfile[] = []
  for (const [name, udf] of given) {
    const known = name.startsWith('__udf') ? udf.fn.name : name
    const place = `at ${udf.site ?? 'an unknown line'}`
    const label = `the function ${known === '' ? place : `${known}()`}`
    const profile = { name: known === '' ? place : `${known}() ${place}`, calls: 0, ms: 0 }
    functions.set(name, vectorFunction(db.library, udf, { label, profile }))
    profiles.push(profile)
  }
  if (functions.size > 0) db.define(functions)
  return profiles
}

function vectorFunction(
  duckdb: Library,
  udf: UdfDefinition,
  { label, profile }: { label: string; profile: UdfProfile },
): VectorFunction {
  const { fn, callsOnNull } = udf
  const api = loadBindings()
  const cannotGet = (what: string): string => `${label} gets ${what}: cast the argument to VARCHAR`
  const options = { ...(udf.integers && { integers: udf.integers }) }
  const convert = valueConverter(duckdb, label, options, (value, holder) => {
    throw sqlFailed(cannotGet(`${String(value)}, which no ${holder} holds exactly`))
  })
  const reader = { duckdb, api, convert, options, slicesText: true }
  const returns = parseDeclaredType(label, udf.returns)
  const toJson = (value: unknown): string => jsonText(value, label.replace(/\(\)$/, ''))
  const { leaves, add } = writerOf(returns, {
    path: [label],
    definition: 0,
    repetition: 0,
    toJson,
    hasUniqueKeys: true,
  })
  /** Whether rows with equal text may share a call. Undefined until that has been tested. */
  let sharesCalls = udf.isVolatile || udf.callsEachRow ? false : undefined

  /** Calls the function for each row, and adds the encoded results to `leaves`. */
  function computeResults(columns: unknown[][], count: number, strings?: ResultStrings): void {
    const [only] = columns.length === 1 ? columns : []
    let row = 0
    let skipped = 0
    try {
      for (; row < count; row++) {
        let result: unknown
        if (only === undefined) {
          const args = columns.map(column => column[row])
          if (callsOnNull || !args.includes(null)) result = fn(...args)
          else skipped++
        } else if (callsOnNull || only[row] !== null) result = fn(only[row])
        else skipped++
        if (isPromise(result)) {
          // An unhandled rejection would replace this error.
          result.then(undefined, () => undefined)
          throw notAwaited(label)
        }
        add(result, 0)
        strings?.storeAbove(BATCH_BYTES)
      }
      profile.calls += count - skipped
    } catch (error) {
      failedWith(error, only === undefined ? columns.map(column => column[row]) : only[row])
      if (!(error instanceof Mismatch)) throw error
      const result = abbreviate(error.value) + (error.path.length === 0 ? '' : ` at ${error.path.join('.')}`)
      throw sqlFailed(`${label} must return ${udf.returns}, but returned ${result}: ${error.message}`)
    }
  }

  function encodedResultOf(argument: unknown): Buffer {
    for (const leaf of leaves) leaf.clear()
    computeResults([[argument]], 1)
    return Buffer.concat(leaves.map(leaf => leaf.bytes.subarray(0, leaf.length)))
  }

  /** The rows that share calls, if any may. */
  function repeatsIn(texts: Vector): Repeats | undefined {
    const repeats = sharesCalls === false ? undefined : repeatedStrings(api, texts)
    if (repeats === undefined || repeats.rows.length === texts.size) return undefined
    sharesCalls ??= isRepeatable(texts, repeats.rows.slice(0, TRIALS_MAX))
    return sharesCalls === false ? undefined : repeats
  }

  /**
   * Calls the function twice on one argument, because its source does not show that it takes ids from a counter.
   * Undefined if all results are empty, which proves nothing.
   */
  function isRepeatable(texts: Vector, rows: number[]): boolean | undefined {
    for (const row of rows) {
      const [text] = vectorValues(reader, texts, [row])
      const result = encodedResultOf(text)
      if (result.length > 0) return result.equals(encodedResultOf(text))
    }
    return undefined
  }

  const call: VectorFunction['call'] = (input, output) => {
    const startMs = performance.now()
    const size = api.data_chunk_get_size(input)
    const vectors = ROWS.slice(0, api.data_chunk_get_column_count(input)).map(at => {
      const handle = api.data_chunk_get_vector(input, at)
      const type = duckdb.DuckDBLogicalType.create(api.vector_get_column_type(handle)).asType()
      if (needsCast(parseSqlType(String(type)))) throw sqlFailed(cannotGet(`the type ${String(type)}`))
      return { handle, type, size }
    })
    checkIntegers(udf, label, vectors)
    const isText = vectors.length === 1 && vectors[0]!.type.typeId === duckdb.DuckDBTypeId.VARCHAR
    const repeats = isText ? repeatsIn(vectors[0]!) : undefined
    const rows = repeats?.rows ?? ROWS.slice(0, size)
    invariant(size <= ROWS.length, 'a vector has the standard size')
    for (const leaf of leaves) leaf.clear()
    const strings = new ResultStrings(api, output, returns, leaves)
    for (const batch of batchesOf(reader, vectors, rows)) {
      const columns = vectors.map(vector => vectorValues(reader, vector, batch))
      computeResults(columns, batch.length, strings)
    }
    strings.storeAbove(0)
    fillVector({ api, strings, vector: output, picks: repeats?.picks }, returns, [...leaves])
    profile.ms += performance.now() - startMs
  }
  return { type: duckType(duckdb, returns), call: watchedCallback(call) }
}

/** @throws PLAN_INVALID if the function takes bigints among these arguments for numbers */
function checkIntegers({ integerUses = [] }: UdfDefinition, label: string, vectors: readonly Vector[]): void {
  const partOf = ({ argument, path }: Origin): NumericPart | undefined => {
    const vector = vectors[argument]
    const isBigint = isBigintAt(vector && parseSqlType(String(vector.type)), path)
    const name = pathText([`argument ${argument + 1}`, ...path])
    return isBigint === undefined ? undefined : { name, isBigint, isChosen: false }
  }
  for (const use of integerUses) {
    const mistake = mistakeOf(use, use.bigints.map(partOf), use.numbers.map(partOf), 'udf()')
    if (mistake !== undefined) throw invalid(`${label} ${mistake}`)
  }
}

/** Whether a function cannot get values of this type in the form that rows have. */
function needsCast(type: DataType): boolean {
  // Rows have these as text, which only a cast in SQL can produce.
  const isText = (part: DataType): boolean =>
    isUnnamedStruct(part) || (part.kind === 'map' && part.key.kind === 'timestamptz')
  // The library reads maps and fixed-size arrays, and fails on a NULL without a type.
  const isUnreadable = (part: DataType): boolean =>
    (part.kind === 'map' || (part.kind === 'list' && part.size !== undefined)) && containsKind(part, 'null')
  return type.kind === 'opaque' || containsType(type, part => isText(part) || isUnreadable(part))
}

/** The library's object for a type. */
function duckType(duckdb: Library, type: DeclaredType): DuckDBType {
  const of = (inner: DeclaredType): DuckDBType => duckType(duckdb, inner)
  switch (type.kind) {
    case 'list':
      return duckdb.LIST(of(type.item))
    case 'map':
      return duckdb.MAP(of(type.key), of(type.value))
    case 'struct':
      return new duckdb.DuckDBStructType(
        type.fields.map(field => field.name),
        type.fields.map(field => of(field.type)),
      )
    case 'boolean':
      return duckdb.BOOLEAN
    case 'integer':
      return { 8: duckdb.TINYINT, 16: duckdb.SMALLINT, 32: duckdb.INTEGER, 64: duckdb.BIGINT }[type.bits]
    case 'float':
      return type.bits === 32 ? duckdb.FLOAT : duckdb.DOUBLE
    case 'decimal':
      return duckdb.DECIMAL(type.precision, type.scale)
    case 'text':
      return duckdb.VARCHAR
    case 'json':
      return duckdb.DuckDBVarCharType.create(sqlName(type))
    case 'uuid':
      return duckdb.UUID
    case 'blob':
      return duckdb.BLOB
    case 'date':
      return duckdb.DATE
    case 'timestamp':
      return duckdb.TIMESTAMP
    case 'timestamptz':
      return duckdb.TIMESTAMPTZ
  }
}
