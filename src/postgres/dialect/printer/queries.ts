import { failure } from '../../errors.ts'
import { postgresText } from '../../values/text-sql.ts'
import { refuse } from '../refusal.ts'
import { groupable } from '../rules/comparisons.ts'
import { call } from '../rules/rules.ts'
import { hasOwnOrdering } from '../rules/times/comparable.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { asStored } from '../values/table-columns.ts'
import { columnName, Value } from '../values/value.ts'
import { collatedKey, collationOf } from './collated.ts'
import { dependentColumns } from './dependent-columns.ts'
import { printValue } from './expressions.ts'
import { fromItem } from './from-items.ts'
import { directionOf, groupKey, inheritedOrder, keySql, orderBy, targetIndex, targetValue } from './keys.ts'
import {
  clause,
  newAlias,
  print,
  type QueryUse,
  type Relation,
  type Scope,
  type SortKey,
  type Statement,
} from './scope.ts'
import { selectList, setOperation } from './set-operations.ts'
import { printFilter } from './subqueries.ts'

/** Prints PostgreSQL's analyzed tree as Shoal's SQL. */

type Query = NodeOf<'QUERY'>

const SELECT_COMMAND = 1
const WITH_TIES = 1
const GROUPING_SETS = ['', '', 'ROLLUP', 'CUBE', 'GROUPING SETS']

export interface PrintedQuery {
  /** Its columns are named c1, c2 and so on. */
  sql: string
  /** For each column, the SQL that gives PostgreSQL's text of it. */
  texts: string[]
}

/** @throws PostgresError for all that has no rule */
export function printStatement(
  query: Query,
  given: Omit<Statement, 'aliasCount' | 'volatileCount'>,
): PrintedQuery {
  const { sql, columns } = printLevel(scopeOf(query, { ...given, aliasCount: 0, volatileCount: 0 }), 'result')
  if (columns.length === 0) refuse('a result without columns')
  const texts = columns.map(({ shape, facts }, at) =>
    facts.stored
      ? postgresText(columnName(at), facts.stored.type)
      : call('output', [new Value(columnName(at), shape)], 'text').sql,
  )
  return { sql, texts }
}

function scopeOf(query: Query, statement: Statement, parent?: Scope): Scope {
  return {
    statement,
    query,
    parent,
    ranges: new Map(),
    ctes: new Map(),
    references: { count: 0 },
    groupKeys: new Map(),
    printValue,
    printQuery,
  }
}

function printQuery(query: Query, parent: Scope, use: QueryUse): Relation {
  return printLevel(scopeOf(query, parent.statement, parent), use)
}

/** @param onAnchor Gets the columns of a recursive query, before its recursive part is printed. */
function printLevel(scope: Scope, use: QueryUse, onAnchor?: (columns: readonly Value[]) => void): Relation {
  const { query } = scope
  if (query.commandType !== SELECT_COMMAND || query.hasForUpdate)
    refuse('a statement other than a plain SELECT')
  if (query.groupDistinct) refuse('GROUP BY DISTINCT')
  if (query.limitOption === WITH_TIES) refuse('WITH TIES', 'filter by rank() instead')
  const ctes = clause(
    query.hasRecursive ? 'WITH RECURSIVE' : 'WITH',
    query.cteList.map(each => printCte(each, scope)),
  )
  const body = query.setOperations
    ? sorted(setOperation(query.setOperations, scope, onAnchor), scope, use)
    : printSelect(scope, use)
  const limits = rowCount('LIMIT', query.limitCount, scope) + rowCount('OFFSET', query.limitOffset, scope)
  const needsSort = use === 'result' || limits !== '' || query.hasDistinctOn
  return { ...body, sql: `${ctes} ${body.sql}${needsSort ? orderBy(body.order) : ''}${limits}`.trim() }
}

function printCte({ ctename, ctequery, cterecursive }: NodeOf<'COMMONTABLEEXPR'>, scope: Scope): string {
  const name = newAlias(scope)
  const onAnchor = (columns: readonly Value[]): void =>
    void scope.ctes.set(ctename, { sql: name, columns, order: [] })
  const volatileBefore = scope.statement.volatileCount
  const relation = printLevel(
    scopeOf(ctequery, scope.statement, scope),
    'table',
    cterecursive ? onAnchor : undefined,
  )
  scope.ctes.set(ctename, { ...relation, sql: name })
  return `${name} AS ${scope.statement.volatileCount > volatileBefore ? 'MATERIALIZED ' : ''}(${relation.sql})`
}

function sorted(relation: Relation, scope: Scope, use: QueryUse): Relation {
  const names = relation.columns.map((_, at) => columnName(at))
  const keys = ownOrder(
    scope,
    relation.columns.map(({ shape }, at) => new Value(names[at]!, shape)),
  )
  if (keys.every(({ sql }) => names.includes(sql))) return { ...relation, order: keys }
  // A set operation can only be sorted by its plain columns.
  const order =
    use === 'table' ? keys.map(key => ({ ...key, sql: columnName(names.push(key.sql) - 1) })) : keys
  return { ...relation, sql: `SELECT ${selectList(names)} FROM (${relation.sql})`, order }
}

/** @param targets The values of the target list, in which the result's columns come first. */
function ownOrder(scope: Scope, targets: readonly Value[]): SortKey[] {
  const { sortClause, targetList } = scope.query
  return sortClause.map(key => {
    const at = targetIndex(key.tleSortGroupRef, targetList)
    const target = targets[at]!
    const collated = collatedKey(target, collationOf(targetList[at]!.expr), scope)
    if (collated?.facts.isVolatile && !targetList[at]!.resjunk)
      refuse('sorting by a random text of the result, in a query of a mirror', 'compute it in a subquery')
    const sql = keySql(collated ?? target, 'sorting')
    const isComputed =
      collated !== undefined ||
      targetList[at]!.resjunk ||
      (hasOwnOrdering(target) && !target.facts.isVolatile)
    return { sql: isComputed ? sql : columnName(at), direction: directionOf(key) }
  })
}

function printSelect(scope: Scope, use: QueryUse): Relation {
  const { query } = scope
  const { fromlist, quals } = query.jointree!
  const from = fromlist.map(node => fromItem(node, scope))
  const isDistinct = query.distinctClause.length > 0 && !query.hasDistinctOn
  const targets = query.targetList
    .map(each => targetValue(each, scope))
    .map(each => (isDistinct ? groupable(each) : each))
    .map(each => (scope.parent ? each : asStored(each)))
  const columns = targets.filter((_, at) => !query.targetList[at]!.resjunk)
  const inherits = query.sortClause.length === 0 && !query.hasTargetSRFs && !isDistinct
  const keys = inherits ? inheritedOrder(scope) : ownOrder(scope, targets)
  const items = columns.map(String)
  const exposed = (key: SortKey): SortKey =>
    columns.some((_, at) => key.sql === columnName(at))
      ? key
      : { ...key, sql: columnName(items.push(key.sql) - 1) }
  const order = use === 'table' ? keys.map(exposed) : keys
  const groups =
    query.groupingSets.length > 0 ? query.groupingSets : query.groupClause.map(key => key.tleSortGroupRef)
  const having = query.havingQual && printFilter(query.havingQual, scope)
  const rest =
    clause('WHERE', [quals && printFilter(quals, scope)]) +
    clause('GROUP BY', [...groups.map(each => groupingItem(each, scope)), ...dependentColumns(scope)]) +
    clause('HAVING', [having])
  const sql = `SELECT ${distinct(query, targets)}${selectList(items)}${clause(
    'FROM',
    from.map(finish => finish()),
  )}${rest}`
  return { sql, columns, order }
}

function distinct({ distinctClause, hasDistinctOn, targetList }: Query, targets: readonly Value[]): string {
  const keys = distinctClause.map(key =>
    keySql(targets[targetIndex(key.tleSortGroupRef, targetList)]!, 'grouping'),
  )
  if (keys.length === 0) return ''
  return hasDistinctOn ? `DISTINCT ON (${keys.join(', ')}) ` : 'DISTINCT '
}

function groupingItem(item: Node | number, scope: Scope): string {
  if (typeof item === 'number') return groupKey(item, scope)
  if (item.node !== 'GROUPINGSET') refuse(`${item.node} in GROUP BY`)
  return `${GROUPING_SETS[item.kind]!}(${item.content.map(each => groupingItem(each, scope)).join(', ')})`
}

function rowCount(keyword: 'LIMIT' | 'OFFSET', node: Node | undefined, scope: Scope): string {
  const count = node && print(node, scope)
  if (count === undefined || count.facts.isNull) return ''
  if (Number(count.facts.constant) < 0)
    throw failure(keyword === 'LIMIT' ? 'invalidLimit' : 'invalidOffset', `${keyword} must not be negative`)
  return clause(keyword, [count.facts.constant ?? count.sql])
}
