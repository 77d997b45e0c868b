import { z } from 'zod'
import { literal } from '../../duckdb/sql-text.ts'
import type { ExpressionOf } from '../tree.ts'
import { quotedIfNeeded } from './keywords.ts'

/** Types as they stand in the names of columns. */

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

/** The id of a type, or of the innermost items of a list. */
export function innermostTypeId({ id, type_info: given }: Constant['type']): string {
  return id === 'LIST' || id === 'ARRAY' ? innermostTypeId(typeInfo.parse(given).child_type!) : id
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
