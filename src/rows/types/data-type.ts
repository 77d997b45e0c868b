/**
 * The type of a column, for RDDs, DataFrames and SQL alike. A type's name is parsed into a `DataType` where it enters Shoal,
 * and printed where it leaves: see `duckdb-types.ts`, `declared-types.ts`, `delta-types.ts` and `parquet-types.ts`.
 *
 * `kind` says how values are stored. Some kinds also have a `meaning`, which says what the values were to the program.
 * DuckDB knows nothing of it, so each writer must consider it. The meaning `sql` adds nothing to SQL's own rules.
 */
export type DataType = ScalarType | ListType | MapType | StructType | UnionType

/** A column, or a field of a struct. */
export interface TypedColumn<Type = DataType> {
  name: string
  type: Type
}

/** A type that contains no other. */
export type ScalarType =
  | IntegerType
  | FloatType
  | DecimalType
  | TextType
  | TimestampType
  | TimestampTzType
  | { kind: 'boolean' }
  | { kind: 'uuid' }
  | { kind: 'blob' }
  | { kind: 'date' }
  | { kind: 'time'; unit: 'us' | 'ns' }
  | { kind: 'timetz' }
  | { kind: 'interval' }
  | { kind: 'enum'; values: readonly string[] }
  /** An integer of any length. */
  | { kind: 'bignum' }
  /** A string of bits. */
  | { kind: 'bit' }
  /** Each value has a type of its own. */
  | { kind: 'variant' }
  /** The constant NULL, before its context gives it a type. */
  | { kind: 'null' }
  /** One of DuckDB's that Shoal only passes on, such as GEOMETRY. */
  | { kind: 'opaque'; name: string }

export interface IntegerType {
  kind: 'integer'
  bits: 8 | 16 | 32 | 64 | 128
  isSigned: boolean
  /** `js-number`: a DataFrame's count or sum, which reaches JavaScript as a number rather than a bigint. */
  meaning: 'sql' | 'js-number'
}

export interface FloatType {
  kind: 'float'
  bits: 32 | 64
  /** `js-number`: JavaScript has one type for integers and fractions, so the text of 7 is `7` rather than `7.0`. */
  meaning: 'sql' | 'js-number'
}

export interface DecimalType {
  kind: 'decimal'
  precision: number
  scale: number
}

export interface TextType {
  kind: 'text' | 'json'
  /**
   * - `no-values`: a default, because inference saw only nulls
   * - `no-fields`: JSON as a default, because inference saw only objects without fields
   * - `mixed-json`: the text of JSON strings with some numbers or booleans among them
   */
  meaning: 'sql' | 'no-values' | 'no-fields' | 'mixed-json'
  /** Set for a column of a file whose values have several readings as dates or numbers: the error for such a use. */
  ambiguous?: string
}

/** A date and time that is stored without a zone. */
export interface TimestampType {
  kind: 'timestamp'
  unit: 's' | 'ms' | 'us' | 'ns'
  /**
   * - `wall-clock`: it reads the same in every time zone
   * - `instant`: a point in time, such as a `Date`, stored as its time in UTC. A query outside UTC would take that for a
   *   local time, so it gets the column as a `timestamptz`.
   */
  meaning: 'wall-clock' | 'instant'
}

/** A point in time. */
export type TimestampTzType =
  /** `local-text`: parsed, in the time zone of the query, from text whose sample has no zones. */
  | { kind: 'timestamptz'; meaning: 'sql' | 'local-text' }
  | {
      kind: 'timestamptz'
      /** `Date` values, or the times with a zone in JSON files. Either may stand for a day by midnight UTC. */
      meaning: 'js-date' | 'json-time'
      /** Statistics or a sample show other times than midnight UTC, so these are not days. */
      hasTimes: boolean
    }

export interface ListType<Type = DataType> {
  kind: 'list'
  item: Type
  /** The length of each value of a fixed-size array. */
  size?: number
}

export interface MapType<Key = DataType, Value = DataType> {
  kind: 'map'
  key: Key
  value: Value
}

/** The fields of an unnamed struct, such as `(1, 2)`, have empty names. */
export interface StructType<Type = DataType> {
  kind: 'struct'
  fields: readonly StructField<Type>[]
}

/** Each value has one of the fields. */
interface UnionType {
  kind: 'union'
  fields: readonly StructField[]
}

export interface StructField<Type = DataType> extends TypedColumn<Type> {
  /** DuckDB has printed the name without quotes, so it is no keyword. Users see it spelled in the same way. */
  isUnquoted?: true
}

/** The largest precision of a decimal. */
export const DECIMAL_DIGITS_MAX = 38

export const BOOLEAN = { kind: 'boolean' } as const
export const TINYINT = { kind: 'integer', bits: 8, isSigned: true, meaning: 'sql' } as const
/** DuckDB reads some Parquet files so. Shoal's tables have a TIMESTAMPTZ instead. */
export const TIMESTAMPTZ_NS = { kind: 'opaque', name: 'TIMESTAMPTZ_NS' } as const
export const SMALLINT = { ...TINYINT, bits: 16 } as const
export const INTEGER = { ...TINYINT, bits: 32 } as const
export const BIGINT = { ...TINYINT, bits: 64 } as const
export const HUGEINT = { ...TINYINT, bits: 128 } as const
export const UBIGINT = { ...BIGINT, isSigned: false } as const
export const UHUGEINT = { ...HUGEINT, isSigned: false } as const
export const FLOAT = { kind: 'float', bits: 32, meaning: 'sql' } as const
export const DOUBLE = { ...FLOAT, bits: 64 } as const
export const JS_NUMBER = { ...DOUBLE, meaning: 'js-number' } as const
export const VARCHAR = { kind: 'text', meaning: 'sql' } as const
export const JSON_TEXT = { kind: 'json', meaning: 'sql' } as const
export const UUID = { kind: 'uuid' } as const
export const BLOB = { kind: 'blob' } as const
export const DATE = { kind: 'date' } as const
export const TIME = { kind: 'time', unit: 'us' } as const
export const TIMESTAMP = { kind: 'timestamp', unit: 'us', meaning: 'wall-clock' } as const
export const INSTANT = { ...TIMESTAMP, meaning: 'instant' } as const
export const TIMESTAMPTZ = { kind: 'timestamptz', meaning: 'sql' } as const

export function decimalType(precision: number, scale: number): DecimalType {
  return { kind: 'decimal', precision, scale }
}

export function isScalar(type: DataType): type is ScalarType {
  return type.kind !== 'list' && type.kind !== 'map' && type.kind !== 'struct' && type.kind !== 'union'
}

/** A number of a fixed size. */
export function isNumeric(type: DataType): type is IntegerType | FloatType | DecimalType {
  return type.kind === 'integer' || type.kind === 'float' || type.kind === 'decimal'
}

/** A timestamp, with or without a zone. */
export function isAnyTimestamp({ kind }: DataType): boolean {
  return kind === 'timestamp' || kind === 'timestamptz'
}

/** The types whose values are `Date`s in JavaScript. */
export function isDateOrTimestamp(type: DataType): boolean {
  return type.kind === 'date' || isAnyTimestamp(type)
}

/** A timestamp without a zone that holds instants. */
export function isInstant(type: DataType): boolean {
  return type.kind === 'timestamp' && type.meaning === 'instant'
}

export function isJsNumber(type: DataType): boolean {
  return type.kind === 'float' && type.meaning === 'js-number'
}

export function isUnnamedStruct(type: DataType): boolean {
  return type.kind === 'struct' && type.fields[0]?.name === ''
}

/** The digits after the point of a decimal, and 0 for other types. */
export function scaleOf(type: DataType): number {
  return type.kind === 'decimal' ? type.scale : 0
}

/** Whether the type, or one that is nested in it, passes the test. */
export function containsType(type: DataType, test: (part: DataType) => boolean): boolean {
  return test(type) || childrenOf(type).some(child => containsType(child, test))
}

export function containsKind(type: DataType, ...kinds: DataType['kind'][]): boolean {
  return containsType(type, ({ kind }) => kinds.includes(kind))
}

function childrenOf(type: DataType): DataType[] {
  if (isScalar(type)) return []
  switch (type.kind) {
    case 'list':
      return [type.item]
    case 'map':
      return [type.key, type.value]
    case 'struct':
    case 'union':
      return type.fields.map(field => field.type)
  }
}

/** Replaces a type and each that is nested in it, from the inside out. */
export function transformType(type: DataType, replace: (part: DataType) => DataType): DataType {
  if (isScalar(type)) return replace(type)
  const inner = (child: DataType): DataType => transformType(child, replace)
  switch (type.kind) {
    case 'list':
      return replace({ ...type, item: inner(type.item) })
    case 'map':
      return replace({ ...type, key: inner(type.key), value: inner(type.value) })
    case 'struct':
    case 'union':
      return replace({ ...type, fields: type.fields.map(field => ({ ...field, type: inner(field.type) })) })
  }
}

/** The type with each DOUBLE in it as a JavaScript number. */
export function withJsNumbers(type: DataType): DataType {
  return transformType(type, part => (part.kind === 'float' && part.bits === 64 ? JS_NUMBER : part))
}
