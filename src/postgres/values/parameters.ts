import { truncate } from '../../base/printable.ts'
import { DECIMAL_DIGITS_MAX } from '../../rows/types/data-type.ts'
import { failure } from '../errors.ts'
import type { BoundValue } from '../request.ts'
import { BodyReader, utf8 } from '../wire/encoding.ts'
import { arrayItems, binaryItems } from './arrays.ts'
import { textOfBinary } from './binary.ts'
import { SCALARS, typeOfOid, type PostgresType, type ScalarName } from './types.ts'

type Scalar = string | Uint8Array | null

/** A value for Shoal's SQL. It is text, which the query casts, so that no digit is lost in JavaScript. */
export interface Parameter {
  value: Scalar | Scalar[]
  sqlType: string
  /** Some value of the type that is not NULL. */
  example: Scalar | Scalar[]
}

/** The others take `1`. The text is also a valid part of a date. */
const EXAMPLES: Partial<Record<(typeof SCALARS)[ScalarName]['sql'], string>> = {
  VARCHAR: 'day',
  DATE: '2000-01-01',
  TIMESTAMP: '2000-01-01',
  TIMESTAMPTZ: '2000-01-01',
  TIME: '00:00:00',
  INTERVAL: '1 day',
  UUID: '0'.repeat(32),
}

/** @param bound Undefined gives a NULL of the type. */
export function parameterOf(oid: number, bound: BoundValue | undefined): Parameter {
  const type = typeOfOid(oid)
  if (type === undefined)
    throw failure('notSupported', `a parameter cannot have the type with OID ${oid}: send it as text`)
  const { name, isArray } = type
  const texts = bound && textsOf(type, bound)
  const items = texts?.map(text => (text === null ? null : duckValue(name, text)))
  const itemType = name === 'numeric' ? decimalType(texts ?? []) : SCALARS[name].sql
  const example = EXAMPLES[SCALARS[name].sql] ?? '1'
  return isArray
    ? { value: items ?? null, sqlType: `${itemType}[]`, example: [example] }
    : { value: items?.[0] ?? null, sqlType: itemType, example }
}

/** The text of a scalar, or those of an array's items. Undefined for NULL. */
function textsOf(
  { name, isArray }: PostgresType,
  { format, bytes }: BoundValue,
): (string | null)[] | undefined {
  if (bytes === null) return undefined
  if (format === 'text') return isArray ? arrayItems(utf8(bytes)) : [utf8(bytes)]
  const items = isArray ? binaryItems(new BodyReader(bytes)) : [bytes]
  return items.map(item => item && textOfBinary(name, item))
}

/** Adapts the texts that DuckDB would read differently from PostgreSQL. */
function duckValue(name: ScalarName, text: string): Scalar {
  switch (name) {
    case 'int2':
    case 'int4':
    case 'int8':
      // DuckDB would round a fraction.
      if (!/^[+-]?\d+$/.test(text.trim())) throw invalid('integer', text)
      return text
    case 'bytea':
      if (!text.includes('\\')) return Buffer.from(text)
      if (!/^\\x[\da-f]*$/i.test(text) || text.length % 2 === 1) throw invalid('bytea', text)
      return Buffer.from(text.slice(2), 'hex')
    case 'date':
    case 'time':
    case 'timestamp':
      // Drivers add their offset, which PostgreSQL ignores and DuckDB would subtract.
      return withDuckEra(text).replace(/(?:(?<=:\d\d(?:\.\d{1,9})?)| )(?:Z|[+-]\d\d(?::?\d\d){0,2})$/, '')
    case 'timestamptz':
      return withDuckEra(text)
    default:
      return text
  }
}

function withDuckEra(text: string): string {
  return text.replace(/^(\d+-\d\d-\d\d)(.*) BC$/, '$1 (BC)$2')
}

/** The smallest that holds all values exactly. */
function decimalType(texts: readonly (string | null)[]): string {
  let wholeDigits = 0
  let scale = 0
  for (const text of texts.filter(each => each !== null)) {
    const parts = /^[+-]?(?=\.?\d)(?<whole>\d*)(?:\.(?<fraction>\d*))?(?:e(?<exponent>[+-]?\d+))?$/i.exec(
      text.trim(),
    )?.groups
    if (parts === undefined) throw invalid('numeric', text)
    const exponent = Number(parts['exponent'] ?? 0)
    wholeDigits = Math.max(wholeDigits, parts['whole']!.replace(/^0+/, '').length + exponent)
    scale = Math.max(scale, (parts['fraction']?.length ?? 0) - exponent)
  }
  if (wholeDigits + scale > DECIMAL_DIGITS_MAX)
    throw failure(
      'outOfRange',
      `a numeric parameter may have ${DECIMAL_DIGITS_MAX} digits: round it, or send it as a float`,
    )
  return `DECIMAL(${Math.max(1, wholeDigits + scale)}, ${scale})`
}

function invalid(type: string, text: string): Error {
  return failure('invalidText', `invalid input syntax for type ${type}: "${truncate(text, 100)}"`)
}
