import { blobLiteral, literal } from '../../../sql/duckdb/sql-text.ts'
import { clockText, dateText, intervalText, timestampText } from '../../values/times.ts'
import { refuse } from '../refusal.ts'
import { arrayOf } from './common-shape.ts'
import { jsonbText } from './jsonb-constants.ts'
import { numericConstant, refuseLongNumeric } from './numerics.ts'
import type { OwnTypes } from './own-types.ts'
import { refuseOpaque } from './source-types.ts'
import { cast, isArray, isOpaque, nullOf, Value } from './value.ts'

/** Decodes the constants of a tree, which have PostgreSQL's layout in memory. */

/** A value of variable size begins with four times its size. */
const HEADER_BYTES = 4
/** An enum's value is the OID of its label. */
const OID_BYTES = 4

interface Layout {
  /** Undefined if it varies. */
  size?: number
  decode: (bytes: Buffer) => string
}

const TEXT: Layout = { decode: bytes => bytes.toString('utf8', HEADER_BYTES) }
const untilNul = (bytes: Buffer): string => bytes.toString('utf8', 0, bytes.indexOf(0))

const LAYOUTS: Readonly<Record<string, Layout>> = {
  bool: { size: 1, decode: bytes => String(bytes[0] !== 0) },
  int2: { size: 2, decode: bytes => String(bytes.readInt16LE()) },
  int4: { size: 4, decode: bytes => String(bytes.readInt32LE()) },
  int8: { size: 8, decode: bytes => String(bytes.readBigInt64LE()) },
  float4: { size: 4, decode: bytes => floatText(bytes.readFloatLE()) },
  float8: { size: 8, decode: bytes => floatText(bytes.readDoubleLE()) },
  numeric: { decode: numericText },
  text: TEXT,
  varchar: TEXT,
  bpchar: TEXT,
  json: TEXT,
  jsonb: { decode: bytes => jsonbText(bytes.subarray(HEADER_BYTES), numericText) },
  name: { size: 64, decode: untilNul },
  unknown: { decode: untilNul },
  bytea: { decode: bytes => bytes.toString('hex', HEADER_BYTES) },
  uuid: { size: 16, decode: bytes => bytes.toString('hex') },
  date: { size: 4, decode: bytes => withoutEra(dateText(bytes.readInt32LE())) },
  time: { size: 8, decode: bytes => clockText(bytes.readBigInt64LE()) },
  timestamp: { size: 8, decode: bytes => withoutEra(timestampText(bytes.readBigInt64LE(), '')) },
  timestamptz: { size: 8, decode: bytes => withoutEra(timestampText(bytes.readBigInt64LE(), '+00')) },
  interval: { size: 16, decode: finiteInterval },
}

/** @param bytes Undefined for NULL. */
export function decodeConstant(type: string, bytes: Buffer | undefined, ownTypes: OwnTypes): Value {
  if (bytes === undefined) return nullOf(type)
  if (isArray({ type })) return arrayOf(arrayItems(type.slice(1), bytes, ownTypes), type)
  if (type === 'anyenum') return ownTypes.label(bytes.readUInt32LE())
  return constantValue(type, layoutOf(type).decode(bytes))
}

/** @param constant A text that DuckDB casts to the type. That of `bytea` is hexadecimal. */
export function constantValue(type: string, constant: string): Value {
  if (type === 'numeric') return numericConstant(constant)
  if (type === 'bytea') return new Value(blobLiteral(constant), type, { constant })
  // Data skipping needs no evaluation of plain literals.
  if (type === 'int4' && !constant.startsWith('-')) return new Value(constant, type, { constant })
  return new Value(type === 'text' ? literal(constant) : cast(literal(constant), type), type, { constant })
}

function layoutOf(type: string): Layout {
  if (isOpaque({ type })) refuseOpaque('a constant of the type', type)
  return LAYOUTS[type] ?? refuse(`the type ${type}`)
}

function floatText(value: number): string {
  return Object.is(value, -0) ? '-0' : String(value)
}

function finiteInterval(bytes: Buffer): string {
  const months = bytes.readInt32LE(12)
  if (Math.abs(months) >= 2 ** 31 - 1) refuse('an infinite interval')
  return intervalText({ months, days: bytes.readInt32LE(8), micros: bytes.readBigInt64LE() })
}

function withoutEra(text: string): string {
  return text.endsWith(' BC') ? refuse('a constant before the year 1') : text
}

/** The short form has 16 bits with the sign, the scale and the weight of the first digit. The digits have the base 10,000. */
function numericText(bytes: Buffer): string {
  const header = bytes.readUInt16LE(HEADER_BYTES)
  if (header >> 14 === 0b11) refuse('a numeric that is NaN or infinite', `write it as in 'NaN'::float8`)
  if (header >> 14 !== 0b10) refuseLongNumeric()
  const sign = header & 0x2000 ? '-' : ''
  const scale = (header >> 7) & 0x3f
  const weight = (header & 0x3f) - (header & 0x40)
  const groupAt = (index: number): number => {
    const offset = HEADER_BYTES + 2 + 2 * index
    return index >= 0 && offset < bytes.length ? bytes.readUInt16LE(offset) : 0
  }
  const digits = (first: number, length: number): string =>
    Array.from({ length }, (_, at) => String(groupAt(first + at)).padStart(4, '0')).join('')
  const decimals = digits(weight + 1, Math.ceil(scale / 4)).slice(0, scale)
  return `${sign}${BigInt(digits(0, weight + 1))}${scale === 0 ? '' : '.'}${decimals}`
}

/** The offsets within an array of one dimension. Without NULLs, the items take the place of the bitmap. */
const ARRAY = { dimensions: 4, itemsOffset: 8, length: 16, lowerBound: 20, bitmap: 24 } as const

function arrayItems(type: string, bytes: Buffer, ownTypes: OwnTypes): Value[] {
  const dimensions = bytes.readInt32LE(ARRAY.dimensions)
  if (dimensions === 0) return []
  if (dimensions > 1) refuse('an array of arrays')
  if (bytes.readInt32LE(ARRAY.lowerBound) !== 1) refuse('an array whose first index is not 1')
  const itemsOffset = bytes.readInt32LE(ARRAY.itemsOffset)
  const fixedSize = type === 'anyenum' ? OID_BYTES : layoutOf(type).size
  let offset = itemsOffset || ARRAY.bitmap
  return Array.from({ length: bytes.readInt32LE(ARRAY.length) }, (_, at) => {
    if (itemsOffset !== 0 && (bytes[ARRAY.bitmap + (at >> 3)]! & (1 << (at & 7))) === 0) return nullOf(type)
    const size = fixedSize ?? bytes.readUInt32LE(offset) >>> 2
    const item = decodeConstant(type, bytes.subarray(offset, offset + size), ownTypes)
    offset += fixedSize ?? 4 * Math.ceil(size / 4)
    return item
  })
}
