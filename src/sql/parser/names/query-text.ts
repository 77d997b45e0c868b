import { literal } from '../../duckdb/sql-text.ts'
import { fieldsOf } from '../nodes.ts'
import { operandsOf } from '../normalized.ts'
import type { Expression, From, Join, Modifier, Order, Pivot, Query, Sample, Select } from '../tree.ts'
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

const CTE_HINTS: Readonly<Record<string, string>> = {
  CTE_MATERIALIZE_ALWAYS: 'MATERIALIZED ',
  CTE_MATERIALIZE_NEVER: 'NOT MATERIALIZED ',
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
  const texts = ctes.map(({ key, value: { aliases, query, materialized = '' } }) => {
    const columns = aliases.length === 0 ? '' : ` (${namesText(aliases)})`
    const hint = (printer.isAsWritten && CTE_HINTS[materialized]) || ''
    return `${quotedIfNeeded(key)}${columns} AS ${hint}(${queryText(query.node, printer)})`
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
  const operands = operandsOf(query).map(operand)
  const pair = (left: string, right: string): string => `(${left} ${operator} ${right})`
  if (kind !== 'UNION') return operands.reduce(pair).slice(1, -1)
  const [first] = operands
  let rest = operands.slice(1)
  if (printer.isAsWritten) return `${first} ${rest.map(each => `${operator} ${each}`).join('')}`
  // A serialized union had its further operands in pairs, and pairs of pairs.
  while (rest.length > 1)
    rest = rest.flatMap((each, at, all) => (at % 2 ? [] : all[at + 1] ? pair(each, all[at + 1]!) : each))
  return `${first} ${operator} ${rest[0]}`
}

function selectText(query: Select, printer: ExpressionPrinter): string {
  if (query.from_table.type === 'SHOW_REF') return sourceText(query.from_table, printer)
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
    query.sample ? sampleText(query.sample) : '',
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
    sample
      ? ` TABLESAMPLE ${sample.method}(${sampleSizeText(sample)} ${sample.is_percentage ? 'PERCENT' : 'ROWS'})`
      : '',
    sample && sample.seed !== -1 ? `REPEATABLE (${JSON.stringify(sample.seed)})` : '',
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
      return pivotText(from, printer)
    case 'EMPTY':
      return ''
  }
}

function pivotText(
  { source, aggregates, unpivot_names: values, pivots, groups }: Pivot,
  printer: ExpressionPrinter,
): string {
  const tuple = (texts: string[]): string => (texts.length === 1 ? texts[0]! : `(${texts.join(', ')})`)
  const entryText = (entry: Expression): string =>
    tuple(
      fieldsOf(entry).map(each =>
        each.class === 'COLUMN_REF' ? literal(each.column_names.at(-1)!) : printer.text(each),
      ),
    )
  const lists = pivots.map(({ pivot_expressions: keys, unpivot_names: names, entries }) => {
    const texts = entries.map(
      ({ star_expr: entry, alias }) => (entry ? entryText(entry) : '') + aliasText(alias),
    )
    const key = keys.length > 0 ? `(${listText(keys, printer)})` : tuple(names.map(quotedIfNeeded))
    return ` ${key} IN (${texts.join(', ')})`
  })
  const head =
    values.length > 0
      ? `UNPIVOT (${tuple(values.map(quotedIfNeeded))}`
      : `PIVOT (${aggregates.map(each => printer.text(each) + aliasText(each.alias)).join(', ')}`
  const grouping = groups.length === 0 ? '' : ` GROUP BY ${groups.join(', ')}`
  return `${fromText(source, printer)} ${head} FOR${lists.join('')}${grouping})`
}

function joinText(join: Join, printer: ExpressionPrinter): string {
  const joined = (operator: string): string =>
    `${fromText(join.left, printer)} ${operator} ${fromText(join.right, printer)}`
  if (join.ref_type === 'CROSS')
    return printer.isAsWritten
      ? joined(join.is_implicit === false ? 'CROSS JOIN' : ',')
      : `${joined('INNER JOIN')} ON (CAST('t' AS BOOLEAN))`
  if (join.ref_type === 'POSITIONAL') return joined('POSITIONAL JOIN')
  return [
    joined(`${join.ref_type === 'REGULAR' ? '' : `${join.ref_type} `}${join.join_type} JOIN`),
    join.condition ? ` ON (${printer.text(join.condition)})` : '',
    join.using_columns.length === 0 ? '' : ` USING (${join.using_columns.join(', ')})`,
  ].join('')
}

function sampleText(sample: Sample): string {
  const seed = sample.seed === -1 ? '' : `, ${JSON.stringify(sample.seed)}`
  return ` USING SAMPLE ${sampleSizeText(sample)}${sample.is_percentage ? '%' : ''} (${sample.method}${seed})`
}

function sampleSizeText(sample: Sample): string {
  return JSON.stringify(sample.sample_size.value)
}

function aliasText(alias: string): string {
  return alias && ` AS ${quotedIfNeeded(alias)}`
}

function namesText(names: readonly string[]): string {
  return names.map(quotedIfNeeded).join(', ')
}
