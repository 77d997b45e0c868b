import {
  BIGINT,
  BLOB,
  BOOLEAN,
  DATE,
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  FLOAT,
  INTEGER,
  SMALLINT,
  TIMESTAMP,
  TIMESTAMPTZ,
  TINYINT,
  VARCHAR,
  type DecimalType,
  type IntegerType,
  type ScalarType,
} from './data-type.ts'
import type { DeclaredScalar } from './declared-types.ts'

/** The names of scalar types in the schema of a Delta table. */

/** The scalar types that a table can have. */
export type DeltaScalar = Exclude<DeclaredScalar, { kind: 'uuid' }>

const BY_NAME = new Map<string, DeltaScalar>([
  ['boolean', BOOLEAN],
  ['byte', TINYINT],
  ['short', SMALLINT],
  ['integer', INTEGER],
  ['long', BIGINT],
  ['float', FLOAT],
  ['double', DOUBLE],
  ['string', VARCHAR],
  ['binary', BLOB],
  ['date', DATE],
  ['timestamp', TIMESTAMPTZ],
  ['timestamp_ntz', TIMESTAMP],
  // DuckDB describes a column of NULL in the same way.
  ['void', INTEGER],
])
const DECIMAL = /^decimal\(\s*(\d+)\s*,\s*(\d+)\s*\)$/

/** By bits. Delta Lake has no unsigned integers, so those take the next larger type. */
const SIGNED_NAMES = { 8: 'byte', 16: 'short', 32: 'integer', 64: 'long', 128: 'decimal(38,0)' } as const
const UNSIGNED_NAMES = {
  8: 'short',
  16: 'integer',
  32: 'long',
  64: 'decimal(20,0)',
  128: 'decimal(38,0)',
} as const

/** Undefined for a type that Shoal cannot read. */
export function parseDeltaScalar(name: string): DeltaScalar | undefined {
  return BY_NAME.get(name) ?? parseDecimal(name)
}

function parseDecimal(name: string): DecimalType | undefined {
  const match = DECIMAL.exec(name)
  if (match === null) return undefined
  const precision = Number(match[1])
  const scale = Number(match[2])
  const isValid = precision >= Math.max(1, scale) && precision <= DECIMAL_DIGITS_MAX
  return isValid ? decimalType(precision, scale) : undefined
}

/**
 * The type in which a table stores such values, or undefined if it cannot. Integers of 128 bits and nanoseconds may not
 * fit it, so writes check them.
 */
export function deltaName(type: ScalarType): string | undefined {
  switch (type.kind) {
    case 'boolean':
    case 'date':
      return type.kind
    case 'integer':
      return (type.isSigned ? SIGNED_NAMES : UNSIGNED_NAMES)[type.bits]
    case 'null':
      return 'integer'
    case 'float':
      return type.bits === 32 ? 'float' : 'double'
    case 'decimal':
      return `decimal(${type.precision},${type.scale})`
    case 'text':
    case 'json':
    case 'uuid':
    case 'enum':
      return 'string'
    case 'blob':
      return 'binary'
    case 'timestamp':
      return 'timestamp_ntz'
    case 'timestamptz':
      return 'timestamp'
    case 'time':
    case 'timetz':
    case 'interval':
    case 'bignum':
    case 'bit':
    case 'variant':
    case 'opaque':
      return undefined
  }
}

/** A string that Spark has declared as `varchar(3)`, or as `char(3)`, which is padded. */
export interface LengthLimit {
  name: string
  length: number
  isPadded: boolean
}

const DECLARED_STRING = /(?<=^|[<,:] ?)(?:string(?: collate \w+)?|(varchar|char)\((\d+)\))(?=$|[,>])/g

/** The limit of each string in a type such as `map<string,varchar(3)>`, from left to right. */
export function lengthLimitsIn(declared: string): (LengthLimit | undefined)[] {
  return Array.from(declared.matchAll(DECLARED_STRING), ([name, kind, length]) =>
    kind === undefined ? undefined : { name, length: Number(length), isPadded: kind === 'char' },
  )
}

/** The digits of the largest integer, by bits. */
const INTEGER_DIGITS = { 8: 3, 16: 5, 32: 10, 64: 19, 128: 39 } as const

/** The most digits that a value has before its point. */
export function wholeDigitsOf(type: IntegerType | DecimalType): number {
  return type.kind === 'integer' ? INTEGER_DIGITS[type.bits] : type.precision - type.scale
}
