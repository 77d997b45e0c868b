import type { TypedColumn } from '../../rows/types/data-type.ts'
import { folded } from '../../sql/duckdb/sql-text.ts'
import {
  isSpecialSyntax,
  windowName,
  ownExpressions,
  type Expression,
  type Query,
  type WrittenText,
} from '../../sql/serving.ts'
import { postgresType } from '../values/types.ts'

const BY_NODE_TYPE: Readonly<Record<string, string>> = {
  OPERATOR_COALESCE: 'coalesce',
  ARRAY_CONSTRUCTOR: 'array',
}
/** DuckDB's parser turns special syntax into calls of these functions. */
const BY_SYNTAX: Readonly<Record<string, string>> = {
  date_part: 'extract',
  trim: 'btrim',
  list_value: 'array',
}

/** Names the columns of a result as PostgreSQL would: `count` for `count(*)`, and `?column?` for `a + 1`. */
export function withPostgresNames(
  columns: TypedColumn[],
  written: Query | undefined,
  text: WrittenText,
): TypedColumn[] {
  const items = written === undefined ? [] : selectList(written)
  const quoted = new Set(text.tokens.flatMap(({ kind, value }) => (kind === 'name' ? value : [])))
  const isStar = (item: Expression): boolean => ownExpressions(item).some(each => each.class === 'STAR')
  // A star stands for an unknown number of columns, so the items before and after all stars are matched from the ends.
  const firstStar = items.findIndex(isStar)
  const lastStar = items.findLastIndex(isStar)
  if (firstStar < 0 && items.length !== columns.length) return columns
  return columns.map((column, at) => {
    const fromEnd = at + items.length - columns.length
    if (at >= firstStar && fromEnd <= lastStar) return column
    const item = items[at < firstStar ? at : fromEnd]!
    if (item.alias !== '')
      return { ...column, name: quoted.has(item.alias) ? item.alias : folded(item.alias) }
    return item.class === 'COLUMN_REF'
      ? column
      : { ...column, name: nameOf(item, text) ?? weakName(item, column) }
  })
}

function selectList(query: Query): Expression[] {
  if (query.type === 'SELECT_NODE') return query.select_list
  return selectList(query.left)
}

function nameOf(item: Expression | undefined, text: WrittenText): string | undefined {
  if (item === undefined || (item.class === 'FUNCTION' && item.is_operator)) return undefined
  switch (item.class) {
    case 'SUBQUERY': {
      if (item.subquery_type === 'EXISTS') return 'exists'
      const [inner] = item.subquery_type === 'SCALAR' ? selectList(item.subquery.node) : []
      return inner?.alias || nameOf(inner, text)
    }
    case 'FUNCTION':
      if (item.function_name === 'count_star') return 'count'
      if (!isSpecialSyntax(item, text)) return item.function_name
      return item.function_name.endsWith('like_escape')
        ? undefined
        : (BY_SYNTAX[item.function_name] ?? item.function_name)
    case 'WINDOW':
      return windowName(item, text)
    case 'COLUMN_REF':
      return item.column_names.at(-1)
    case 'CAST':
    case 'COLLATE':
      return nameOf(item.child, text)
    case 'CASE':
      return nameOf(item.else_expr, text)
    default:
      return item.type === 'ARRAY_EXTRACT' ? nameOf(item.children[0], text) : BY_NODE_TYPE[item.type]
  }
}

function weakName(item: Expression, { type }: TypedColumn): string {
  if (item.class === 'CASE') return 'case'
  // DuckDB parses TRUE as a cast.
  return item.class === 'CAST' && type.kind !== 'boolean' ? postgresType(type).name : '?column?'
}
