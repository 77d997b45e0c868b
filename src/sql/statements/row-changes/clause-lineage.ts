import type { DataType, TypedColumn } from '../../../rows/types/data-type.ts'
import { columnOfField, fieldNamed, type Field } from '../../delta/log/schema.ts'
import { sqlRefused } from '../../duckdb/sql-errors.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import { candidatesOf } from '../../lineage/flows.ts'
import { QueryLineage } from '../../lineage/query-lineage.ts'
import { callQualifiers, conjuncts, nameParts } from '../../parser/nodes.ts'
import { outerTables } from '../../parser/table-names.ts'
import { tokensOf } from '../../parser/text/tokens.ts'
import { expressionsIn, type Query } from '../../parser/tree.ts'
import { assignmentsOf, conditionsOf, SOURCE, TARGET, type RowChange } from './change-queries.ts'
import type { JoinKey } from './key-skipping.ts'

/** What the conditions and values of a row change do with the columns of its two sides. */

type Columns = readonly TypedColumn[]

/** Undefined for a query with a PIVOT whose data decide its columns. */
export type Parser = (sql: string) => Promise<Query | undefined>

/**
 * For each column of a MERGE's source, the table's column whose type it can take, if any. The clauses must at most store
 * it there and compare it with that column.
 */
export async function sourceTargets(
  change: RowChange,
  source: Columns,
  fields: readonly Field[],
  parse: Parser,
): Promise<(Field | undefined)[]> {
  const { alias, join, clauses } = change
  const assignments = clauses.flatMap(assignmentsOf)
  const items = [...assignments.map(({ value }) => `(${value})`), join!.on]
  const conditions = [join!.on, ...clauses.flatMap(conditionsOf)]
  const tree = await parse(
    `SELECT ${items.join(', ')} FROM ${join!.from}, ${TARGET} AS ${alias} WHERE ${conditions.join(' AND ')}`,
  )
  if (tree === undefined) return source.map(() => undefined)
  const lineage = lineageOf(tree, { [SOURCE]: source, [TARGET]: fields.map(columnOfField) })
  const keys = new Set(lineage.ofColumn(tree, assignments.length).map(flow => flow.source))
  const stored = assignments.flatMap(({ column }, at) =>
    candidatesOf(lineage.ofColumn(tree, at)).map(flow => ({
      source: flow.source,
      field: flow.to.length === 0 ? fieldNamed(fields, column) : undefined,
    })),
  )
  return source.map(({ name, type }, index) => {
    const own = lineage.sourceOf(SOURCE, index)
    // A UUID matches its text in either case, and tables may hold either.
    if ((keys.has(own) && type.kind === 'uuid') || lineage.uses.reads(own, [])) return undefined
    const targets = new Set(stored.filter(each => each.source === own).map(({ field }) => field))
    const [field] = targets.size === 0 && keys.has(own) ? [fieldNamed(fields, name)] : targets
    if (field === undefined || targets.size > 1) return undefined
    const pair = [own, lineage.sourceOf(TARGET, fields.indexOf(field))]
    const isPlain = lineage.uses
      .combinedWith(own, [])
      .every(flow => flow.how === 'passed' && pair.includes(flow.source))
    return isPlain ? field : undefined
  })
}

/** The table's columns that the clauses of a MERGE at most compare with a source column of the same name, or set to it. */
export async function onlyCompared(
  change: RowChange,
  fields: readonly Field[],
  parse: Parser,
): Promise<Field[]> {
  // The source's columns are not known yet, so a `*` has not been expanded.
  const action = fields.map(({ name }) => ({ column: name, value: identifier(name) }))
  const storesAll: RowChange = {
    ...change,
    clauses: [...change.clauses, { side: 'source', guard: 'true', action }],
  }
  const targets = await sourceTargets(storesAll, fields.map(columnOfField), fields, parse)
  return targets.filter(field => field !== undefined)
}

/** The columns that the condition of a MERGE requires to be equal. */
export async function joinKeys(
  { alias, join }: RowChange,
  source: Columns,
  fields: readonly Field[],
  parse: Parser,
): Promise<JoinKey[]> {
  const tree = await parse(`SELECT 1 FROM ${join!.from}, ${TARGET} AS ${alias} WHERE ${join!.on}`)
  if (tree?.type !== 'SELECT_NODE') return []
  const lineage = lineageOf(tree, { [SOURCE]: source, [TARGET]: fields.map(columnOfField) })
  return conjuncts(tree.where_clause).flatMap(test => {
    if (test.type !== 'COMPARE_EQUAL') return []
    const indexes = new Map<string, number>()
    for (const operand of [test.left, test.right].filter(each => each.class === 'COLUMN_REF')) {
      const [flow] = lineage.ofExpression(operand)
      const isWhole = flow?.how === 'passed' && flow.from.length + flow.to.length === 0
      if (isWhole && flow.source.kind === 'column') indexes.set(flow.source.table, flow.source.index)
    }
    return indexes.size < 2
      ? []
      : { field: fields[indexes.get(TARGET)!]!, source: source[indexes.get(SOURCE)!]! }
  })
}

/**
 * The queries of a change search one side of its join in a subquery. There, `a.b` means a field of that side's column
 * `a`, even if `a` is the alias of the other side. @throws SQL_REFUSED
 */
export async function refuseHiddenAliases(
  { alias, join, clauses }: RowChange,
  target: Columns,
  source: Columns,
  parse: Parser,
): Promise<void> {
  if (join === undefined) return
  if (clauses.some(({ side }) => side !== 'source')) {
    const guards = clauses.filter(({ side }) => side === 'matched').flatMap(conditionsOf)
    await refuseHidden(
      [join.on, ...guards].join(' AND '),
      { role: 'table', sql: alias, columns: target },
      source,
      parse,
    )
  }
  if (clauses.some(({ side }) => side === 'source'))
    await refuseHidden(join.on, { role: 'source', sql: join.from, columns: source }, target, parse)
}

/** @param outer Its `sql` ends with its alias. */
async function refuseHidden(
  condition: string,
  outer: { role: string; sql: string; columns: Columns },
  inner: Columns,
  parse: Parser,
): Promise<void> {
  const alias = tokensOf(outer.sql).at(-1)!.value
  const column = inner.find(({ name, type }) => folded(name) === folded(alias) && hasFields(type))
  if (column === undefined) return
  const refused = (written: string): Error =>
    sqlRefused(
      `${written} may mean a column of the ${outer.role}, or a field of the column ${identifier(column.name)}: ` +
        `give the ${outer.role} another alias with AS`,
    )
  const tree = await parse(`FROM ${TARGET} AS ${identifier(alias)} WHERE ${condition}`)
  if (tree === undefined) throw refused(`a name after ${identifier(alias)}`)
  const lineage = lineageOf(tree, { [TARGET]: outer.columns })
  for (const expression of expressionsIn(tree)) {
    const [qualifier, name] = [...nameParts(expression), ...callQualifiers(expression)].map(folded)
    if (qualifier !== folded(alias)) continue
    for (const { source } of lineage.ofExpression(expression))
      if (source.kind === 'column' && folded(source.name) === name)
        throw refused(`${identifier(alias)}.${identifier(source.name)}`)
  }
}

function hasFields({ kind }: DataType): boolean {
  return kind === 'struct' || kind === 'map' || kind === 'json' || kind === 'union'
}

/** The tables that only its subqueries read stay unknown. */
function lineageOf(tree: Query, sides: Record<string, Columns>): QueryLineage {
  outerTables(tree)
  return new QueryLineage(tree, new Map(Object.entries(sides)))
}
