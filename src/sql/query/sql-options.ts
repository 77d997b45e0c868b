import { hasNanoseconds, isTemporal } from '../../base/values/temporal.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { loadLibrary } from '../duckdb/library.ts'
import { boundValue, withPlainLists, type SqlParameter, type SqlValue } from '../duckdb/parameters.ts'
import { kindOf, type ValueKind } from '../execution/row-values.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { RowOptions } from '../../rdd/plan/fragment.ts'
import type { SqlTuning } from '../planner/steps/tuning.ts'

/** The JavaScript type of each kind in the option `columns`. */
interface ValueTypes {
  /** VARCHAR, JSON, UUID, ENUM, TIME and INTERVAL. */
  string: string
  /** Integers of up to 32 bits, FLOAT, DOUBLE and DECIMAL. */
  number: number
  /** BIGINT and HUGEINT, which includes counts and sums of integers. */
  bigint: bigint
  /** BOOLEAN. */
  boolean: boolean
  /** DATE and timestamps. */
  date: Date
  /** BLOB. */
  bytes: Uint8Array
  /** Lists and arrays. */
  array: readonly unknown[]
  /** STRUCT and MAP. */
  object: object
}

/** The kinds that correspond to one specific JavaScript type. */
type SpecificKind = Exclude<ValueKind, 'object'>

/** The kind that describes values of type `T`. */
type KindOf<T> = unknown extends T
  ? ValueKind
  : T extends ValueTypes[SpecificKind]
    ? { [Kind in SpecificKind]: T extends ValueTypes[Kind] ? Kind : never }[SpecificKind]
    : T extends object
      ? 'object'
      : never

/** A runtime description of a row type. The compiler checks it against the type, and the planner against the query. */
export type DeclaredColumns<Row> = { readonly [Name in keyof Row]-?: KindOf<Row[Name]> }

/** The rows that `columns` describes, unless the context of the call expects a `Row`. Other names stay `unknown`. */
export type DeclaredRow<Columns extends DeclaredColumns<Record<string, unknown>>, Row> = object extends Row
  ? { -readonly [Name in keyof Columns]: ValueTypes[Columns[Name]] } & Record<string, unknown>
  : Row

/** The options that all queries and statements take. */
export interface QueryOptions extends RowOptions {
  /** The parameters `$1`, `$2` and `?` as an array, or `$name` as an object. They are bound, never interpolated. */
  values?: readonly SqlParameter[] | Readonly<Record<string, SqlParameter>>
  /** The expected result columns. @default any */
  columns?: Readonly<Record<string, ValueKind>>
  /** The zone of TIMESTAMPTZ values and `current_date`. @default 'UTC', regardless of the peers' zones */
  timeZone?: string
  /** Refuses `file:` paths and remote addresses, also in views and bound values. @default false */
  meshOnly?: boolean
  /** Overrides the planner's thresholds. */
  tuning?: Partial<SqlTuning>
}

const CHOICES = {
  integers: ['bigint', 'number'],
  decimals: ['number', 'string'],
  dates: ['date', 'string'],
} as const
const PARTS_MAX = 10_000

/** @throws SQL_INVALID */
export function checkOptions(options: QueryOptions): void {
  for (const name of ['integers', 'decimals', 'dates'] as const) {
    const given = options[name]
    const [first, second] = CHOICES[name]
    if (given !== undefined && given !== first && given !== second)
      throw sqlInvalid(`${name} is '${first}' or '${second}', not ${JSON.stringify(given)}`)
  }
  const {
    values = [],
    tuning: {
      parts = 1,
      wholeBytes = 0,
      broadcastBytes = 0,
      mergeRows = 0,
      taskBytes = 1,
      joinBudget = 0,
    } = {},
  } = options
  if (typeof values !== 'object') throw sqlInvalid('values is an array for $1, $2 …, or an object for $name')
  if (!Number.isInteger(parts) || parts < 1 || parts > PARTS_MAX)
    throw sqlInvalid(`tuning.parts is a whole number from 1 to ${PARTS_MAX}, not ${parts}`)
  if (![wholeBytes, broadcastBytes, mergeRows, joinBudget].every(each => each >= 0))
    throw sqlInvalid('the sizes in tuning are numbers from 0 on')
  if (!(taskBytes >= 1)) throw sqlInvalid(`tuning.taskBytes is a number from 1 on, not ${taskBytes}`)
}

/** By folded name, or by number from 1. @throws SQL_INVALID; PACKAGE_MISSING without DuckDB */
export function parametersOf({ values = [] }: QueryOptions): Map<string, SqlValue> {
  const library = loadLibrary()
  const entries = Object.entries(values).map(
    ([key, value]) =>
      [Array.isArray(values) ? String(Number(key) + 1) : folded(key), withPlainLists(value)] as const,
  )
  for (const [name, value] of entries) boundValue(library, name, value)
  return new Map(entries)
}

export function warnOfNanoseconds(
  parameters: ReadonlyMap<string, SqlValue>,
  warn: (text: string) => void,
): void {
  const isRounded = (value: unknown): boolean =>
    Array.isArray(value) ? value.some(isRounded) : isTemporal(value) && hasNanoseconds(value)
  if (parameters.values().some(isRounded))
    warn(
      `a query has Temporal values with nanoseconds, which are rounded down to microseconds: call round('microsecond') on them to accept that`,
    )
}

/** `integers` and `dates` get no default, because an explicit 'bigint' or 'date' accepts a loss of digits. */
export function rowOptionsOf({
  integers,
  decimals = 'number',
  dates,
  asText = false,
}: RowOptions): RowOptions {
  return {
    ...(integers !== undefined && { integers }),
    decimals,
    ...(dates !== undefined && { dates }),
    asText,
  }
}

/** @throws SQL_INVALID naming each column that differs from what was declared */
export function checkColumns(real: readonly TypedColumn[], options: QueryOptions): void {
  const { columns: declared } = options
  if (declared === undefined) return
  const differences = real.flatMap(({ name, type }) => {
    if (!Object.hasOwn(declared, name)) return [`"${name}" is not declared`]
    const kind = kindOf(type, options)
    if (kind === undefined || kind === declared[name]) return []
    const advice = kind === 'bigint' && declared[name] === 'number' ? ` (pass { integers: 'number' })` : ''
    return [`"${name}" is declared as ${declared[name]}, but its ${sqlName(type)} gives ${kind}${advice}`]
  })
  for (const name of Object.keys(declared))
    if (!real.some(each => each.name === name)) differences.push(`"${name}" is not in the result`)
  if (differences.length > 0)
    throw sqlInvalid(`the query has other columns than were declared: ${differences.join('; ')}`)
}
