import { z } from 'zod'
import { literal } from '../../duckdb/sql-text.ts'
import type { ExpressionOf } from '../tree.ts'
import { quotedIfNeeded } from './keywords.ts'

/** Constants and types as they stand in the names of columns. */

type Constant = ExpressionOf<'CONSTANT'>['value']

/** The types that were keywords of DuckDB 1.5's grammar. It quoted the others once it had parsed them. */
const GRAMMAR_TYPES = new Set(
  'BOOLEAN SMALLINT INTEGER BIGINT FLOAT DECIMAL VARCHAR BIT TIME TIMESTAMP INTERVAL'.split(' '),
)

const typeNode = z.object({ id: z.string(), type_info: z.unknown() })
const typeInfo = z
  .object({
    width: z.number(),
    scale: z.number(),
    size: z.number(),
    values: z.array(z.string()),
    child_type: typeNode,
    child_types: z.array(z.object({ first: z.string(), second: typeNode })),
    expr: z.object({ type_name: z.string() }),
  })
  .partial()
const hugeInteger = z.object({ upper: z.unknown(), lower: z.unknown() })

/** The id of a type, or of the innermost items of a list. */
export function itemId({ id, type_info: given }: Constant['type']): string {
  return id === 'LIST' || id === 'ARRAY' ? itemId(typeInfo.parse(given).child_type!) : id
}

/** @param isParsed Whether DuckDB 1.5 had the type from its parser, instead of a serialized tree. */
export function typeText({ id, type_info: given }: Constant['type'], isParsed: boolean): string {
  const { child_type: item, child_types: fields = [], ...info } = typeInfo.parse(given ?? {})
  const inner = (type: Constant['type']): string => typeText(type, isParsed)
  switch (id) {
    case 'LIST':
    case 'ARRAY':
      return `${inner(item!)}[${info.size ?? ''}]`
    case 'MAP': {
      const { child_types: parts = [] } = typeInfo.parse(item!.type_info)
      return `MAP(${parts.map(({ second }) => inner(second)).join(', ')})`
    }
    case 'STRUCT':
    case 'UNION': {
      // The first field of a union is its tag.
      const named = id === 'UNION' ? fields.slice(1) : fields
      return `${id}(${named.map(({ first, second }) => `${quotedIfNeeded(first)} ${inner(second)}`).join(', ')})`
    }
    case 'DECIMAL':
      return `DECIMAL(${info.width},${isParsed ? ' ' : ''}${info.scale})`
    case 'ENUM':
      return `"ENUM"(${(info.values ?? []).map(literal).join(', ')})`
    case 'BIT':
      return isParsed ? 'BIT(1)' : id
    case 'UNBOUND':
      return quotedIfNeeded(info.expr?.type_name ?? '')
    default:
      return id === 'NULL' || (isParsed && !GRAMMAR_TYPES.has(id)) ? `"${id}"` : id
  }
}

/** A text, a number or NULL. */
export function constantText({ type, is_null: isNull, value }: Constant): string {
  if (isNull) return 'NULL'
  if (typeof value === 'string') return literal(value)
  if (type.id === 'DOUBLE') return doubleText(Number(JSON.stringify(value)))
  const integer = integerOf(value)
  const { width, scale = 0 } = typeInfo.parse(type.type_info ?? {})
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
