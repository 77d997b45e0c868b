import { z } from 'zod'
import { literal } from '../duckdb/sql-text.ts'
import type { ExpressionOf } from './tree.ts'

/** Constants as DuckDB 1.5 printed them, and so as they stand in the names of columns. */

type Constant = ExpressionOf<'CONSTANT'>['value']

const decimalInfo = z.object({ width: z.number(), scale: z.number() }).partial()
const hugeInteger = z.object({ upper: z.unknown(), lower: z.unknown() })

/** A text, a number or NULL. */
export function constantText({ type, is_null: isNull, value }: Constant): string {
  if (isNull) return 'NULL'
  if (typeof value === 'string') return literal(value)
  if (type.id === 'DOUBLE') return doubleText(Number(JSON.stringify(value)))
  const integer = integerOf(value)
  const { width, scale = 0 } = decimalInfo.parse(type.type_info ?? {})
  if (scale === 0) return String(integer)
  const digits = String(integer < 0n ? -integer : integer).padStart(scale + (width === scale ? 0 : 1), '0')
  return `${integer < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}

function integerOf(value: unknown): bigint {
  const { data: halves } = hugeInteger.safeParse(value)
  // A long integer is a `JSON.rawJSON`.
  return halves ? (integerOf(halves.upper) << 64n) + integerOf(halves.lower) : BigInt(JSON.stringify(value))
}

/** `1000.0`, `1e+16` and `1e-05`. */
function doubleText(value: number): string {
  const size = Math.abs(value)
  if (Object.is(value, -0)) return '-0.0'
  if (size === Infinity) return value < 0 ? '-1e1000' : '1e1000'
  if (size === 0 || (size >= 1e-4 && size < 1e16)) return Number.isInteger(value) ? `${value}.0` : `${value}`
  return value.toExponential().replace(/(?<=e[+-])\d$/, '0$&')
}

/** Whether the `constantText` of a decimal shows its whole width, unlike that of `1.` or `00.5`. */
export function showsWidth(decimal: Constant): boolean {
  const { width, scale } = decimalInfo.parse(decimal.type.type_info)
  return scale !== 0 && constantText(decimal).replaceAll(/\D/g, '').length === width
}
