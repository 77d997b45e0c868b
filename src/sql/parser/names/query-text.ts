import { operandsOf } from '../normalized.ts'
import type { Expression, From, Join, Modifier, Order, Query, Sample, Select } from '../tree.ts'
import { quotedIfNeeded } from './keywords.ts'

/** Subqueries as they stand in the names of columns. The odd spaces are those of DuckDB 1.5. */

export interface ExpressionPrinter {
  /** Whether the name shows the query as it was written, instead of the planner's form. */
  readonly isAsWritten: boolean
  text(expression: Expression): string
}

const ORDER_WORDS: Readonly<Record<string, string>> = {
  ASCENDING: ' ASC',
  DESCENDING: ' DESC',
  'NULLS FIRST': ' NULLS FIRST',
  'NULLS LAST': ' NULLS LAST',
}

export function listText(expressions: readonly Expression[], printer: ExpressionPrinter): string {
  return expressions.map(each => printer.text(each)).join(', ')
}

/** A keyword with its expression, or nothing if there is none. */
export function clauseText(keyword: string, body: Expression | null, printer: ExpressionPrinter): string {
  return body ? keyword + printer.text(body) : ''
}

/** ` ORDER BY a DESC`, or nothing if there are no keys. */
export function orderText(orders: readonly Order[], printer: ExpressionPrinter): string {
  const keys = orders.map(
    ({ expression, type, null_order: nulls }) =>
      printer.text(expression) + (ORDER_WORDS[type] ?? '') + (ORDER_WORDS[nulls] ?? ''),
  )
  return keys.length === 0 ? '' : ` ORDER BY ${keys.join(', ')}`
}

export function queryText(query: Query, printer: ExpressionPrinter): string {
  const modifiers = query.modifiers.map(each => modifierText(each, printer))
  return withText(query, printer) + bodyText(query, printer) + modifiers.join('')
}

function withText({ cte_map: { map: ctes } }: Query, printer: ExpressionPrinter): string {
  const texts = ctes.map(({ key, value: { aliases, query } }) => {
    const columns = aliases.length === 0 ? '' : ` (${namesText(aliases)})`
    return `${quotedIfNeeded(key)}${columns} AS (${queryText(query.node, printer)})`
  })
  const isRecursive = ctes.some(({ value }) => value.query.node.type === 'RECURSIVE_CTE_NODE')
  return ctes.length === 0 ? '' : `WITH ${isRecursive ? 'RECURSIVE ' : ''}${texts.join(', ')}`
}

function bodyText(query: Query, printer: ExpressionPrinter): string {
  if (query.type === 'SELECT_NODE') return selectText(query, printer)
  const operand = (each: Query): string => `(${queryText(each, printer)})`
  if (query.type === 'RECURSIVE_CTE_NODE')
    return `${operand(query.left)} UNION ${query.union_all ? ' ALL ' : ''}${operand(query.right)}`
  const [kind, ...byName] = query.setop_type.split('_')
  const operator = [kind, ...(query.setop_all ? ['ALL'] : []), ...byName].join(' ')
  const joined = (some: readonly string[]): string => {
    const middle = kind === 'UNION' ? some.length >> 1 : some.length - 1
    const halves = [some.slice(0, middle), some.slice(middle)]
    return halves.map(half => (half.length === 1 ? half[0] : `(${joined(half)})`)).join(` ${operator} `)
  }
  return joined(operandsOf(query).map(operand))
}

function selectText(query: Select, printer: ExpressionPrinter): string {
  const distinct = query.modifiers.find(each => each.type === 'DISTINCT_MODIFIER')
  const keys = listText(distinct?.distinct_on_targets ?? [], printer)
  const items = query.select_list.map(item => printer.text(item) + aliasText(item.alias))
  return [
    `SELECT ${distinct ? 'DISTINCT ' : ''}${keys && `ON (${keys}) `}${items.join(', ')}`,
    query.from_table.type === 'EMPTY' ? '' : ` FROM ${fromText(query.from_table, printer)}`,
    clauseText(' WHERE ', query.where_clause, printer),
    groupText(query, printer),
    clauseText(' HAVING ', query.having, printer),
    clauseText(' QUALIFY ', query.qualify, printer),
    query.sample ? ` USING SAMPLE ${sampleSize(query.sample)} (${sampleOptions(query.sample)})` : '',
  ].join('')
}

function groupText(query: Select, printer: ExpressionPrinter): string {
  const keysOf = (set: number[]): Expression[] => set.map(index => query.group_expressions[index]!)
  const sets = query.group_sets.map(set => listText(keysOf(set), printer))
  if (sets.length > 1) return ` GROUP BY GROUPING SETS (${sets.map(set => `(${set})`).join(',')})`
  if (sets.length === 1) return ` GROUP BY ${sets[0] || '()'}`
  return query.aggregate_handling === 'FORCE_AGGREGATES' ? ' GROUP BY ALL' : ''
}

function modifierText(modifier: Modifier, printer: ExpressionPrinter): string {
  if (modifier.type === 'DISTINCT_MODIFIER') return ''
  if (modifier.type === 'ORDER_MODIFIER') return orderText(modifier.orders, printer)
  const rows = clauseText('', modifier.limit, printer)
  const limit = rows && (modifier.type === 'LIMIT_MODIFIER' ? ` LIMIT ${rows}` : ` LIMIT (${rows}) %`)
  return limit + clauseText(' OFFSET ', modifier.offset, printer)
}

function fromText(from: From, printer: ExpressionPrinter): string {
  const names = ('column_name_alias' in from && from.column_name_alias) || []
  const { sample } = from
  return [
    sourceText(from, printer),
    aliasText(from.alias),
    names.length === 0 ? '' : `(${namesText(names)})`,
    sample ? ` TABLESAMPLE ${sample.method}(${sampleSize(sample).replace('%', ' PERCENT')})` : '',
  ].join('')
}

function sourceText(from: From, printer: ExpressionPrinter): string {
  switch (from.type) {
    case 'BASE_TABLE':
      return [from.catalog_name, from.schema_name, from.table_name]
        .filter(Boolean)
        .map(quotedIfNeeded)
        .join('.')
    case 'JOIN':
      return joinText(from, printer)
    case 'SUBQUERY':
      return `(${queryText(from.subquery.node, printer)})`
    case 'TABLE_FUNCTION':
      return (
        printer.text(from.function) + (from.with_ordinality === 'WITH_ORDINALITY' ? ' WITH ORDINALITY' : '')
      )
    case 'EXPRESSION_LIST':
      return `(VALUES ${from.values.map(row => `(${listText(row, printer)})`).join(', ')})`
    case 'SHOW_REF':
      return `${from.show_type === 'SUMMARY' ? 'SUMMARIZE' : 'DESCRIBE'} (${queryText(from.query!, printer)})`
    case 'PIVOT':
      return `${fromText(from.source, printer)} PIVOT (${listText(from.aggregates, printer)})`
    case 'EMPTY':
      return ''
  }
}

function joinText(join: Join, printer: ExpressionPrinter): string {
  const joined = (operator: string): string =>
    `${fromText(join.left, printer)} ${operator} ${fromText(join.right, printer)}`
  if (join.ref_type === 'CROSS')
    return printer.isAsWritten ? joined(',') : `${joined('INNER JOIN')} ON (CAST('t' AS BOOLEAN))`
  if (join.ref_type === 'POSITIONAL') return joined('POSITIONAL JOIN')
  return [
    joined(`${join.ref_type === 'REGULAR' ? '' : `${join.ref_type} `}${join.join_type} JOIN`),
    join.condition ? ` ON (${printer.text(join.condition)})` : '',
    join.using_columns.length === 0 ? '' : ` USING (${join.using_columns.join(', ')})`,
  ].join('')
}

function sampleSize({ sample_size: size, is_percentage: isPercentage }: Sample): string {
  return JSON.stringify(size.value) + (isPercentage ? '%' : '')
}

function sampleOptions({ method, seed }: Sample): string {
  return seed === -1 ? method : `${method}, ${JSON.stringify(seed)}`
}

function aliasText(alias: string): string {
  return alias && ` AS ${quotedIfNeeded(alias)}`
}

function namesText(names: readonly string[]): string {
  return names.map(quotedIfNeeded).join(', ')
}
