import { columnNode, type ExpressionNode, type SortKey } from './expression-tree.ts'
import { STAGE, type Item, type Select } from './select.ts'
import { itemShape } from './shape.ts'
import { hasRole, partsOf, type StepScope } from './step-scope.ts'
import type { NamedNodes, Operation } from './step.ts'

type Unary = Exclude<Operation, { op: 'source' | 'join' | 'unionByName' }>

/** Stands for a field that is null in all rows, where a list is needed. */
const NO_LIST: Item = { sql: 'CAST(NULL AS VARCHAR[])', shape: { item: 'empty' }, kind: 'computed' }

/** Applies a step that has one input. */
export function applied(step: Unary, input: Select, scope: StepScope): Select {
  switch (step.op) {
    case 'select':
    case 'withColumns':
      return project(input, step.columns, step.op === 'withColumns', scope)
    case 'drop': {
      for (const name of step.names) scope.column(input, name)
      const kept = [...input.columns.keys()].filter(name => !step.names.includes(name))
      const named: NamedNodes = kept.map(name => [name, columnNode(name)])
      return project(input, named, false, scope)
    }
    case 'rename': {
      for (const name of step.names.keys()) scope.column(input, name)
      const names = [...input.columns.keys()]
      const named: NamedNodes = names.map(name => [step.names.get(name) ?? name, columnNode(name)])
      return project(input, named, false, scope)
    }
    case 'where':
      return filter(input, step.condition, scope)
    case 'agg':
      return aggregate(input, step.keys, step.columns, scope)
    case 'orderBy':
      return sort(input, step.keys, scope)
    case 'limit':
      return { ...input, limit: Math.min(step.count, input.limit ?? Infinity) }
    case 'dropDuplicates': {
      const select = scope.opened(input, STAGE.ROWS)
      const distinct = step.names.map(name => scope.column(select, name).sql)
      return { ...select, distinct, order: distinct.length > 0 ? select.order : [], stage: STAGE.FINAL }
    }
    case 'explode':
      return explode(input, step.name, step.isOuter, scope)
  }
}

/** Returns the same rows as a SELECT that can also compute these expressions for each of them. */
function openedFor(input: Select, nodes: readonly ExpressionNode[], scope: StepScope): Select {
  // Anything but a column must not be evaluated for the rows beyond a limit.
  const onlyMoves = input.stage < STAGE.FINAL && nodes.every(({ kind }) => kind === 'column')
  return onlyMoves ? input : scope.opened(input, STAGE.WINDOWS, nodes)
}

/** Renders expressions that give one value for each row, and advances the SELECT to the stage that they need. */
function perRow(
  select: Select,
  nodes: readonly ExpressionNode[],
  scope: StepScope,
): { select: Select; items: Item[] } {
  scope.refuse('aggregate', nodes, 'is an aggregate: use it in agg(), or add .over()')
  const items = nodes.map(node => scope.render(node, [select]))
  const has = (kind: Item['kind']): boolean => items.some(item => item.kind === kind)
  const stage = Math.max(
    select.stage,
    has('required') ? STAGE.FINAL : has('window') ? STAGE.WINDOWS : STAGE.ROWS,
  )
  return { select: { ...select, stage }, items }
}

function project(input: Select, named: NamedNodes, keepsOthers: boolean, scope: StepScope): Select {
  const nodes = named.map(([, node]) => node)
  const { select, items } = perRow(openedFor(input, nodes, scope), nodes, scope)
  const added = named.map(([name], at) => [name, items[at]!] as const)
  return { ...select, columns: scope.columns(keepsOthers ? new Map([...select.columns, ...added]) : added) }
}

function filter(input: Select, condition: ExpressionNode, scope: StepScope): Select {
  const opened = scope.opened(input, STAGE.WINDOWS, [condition])
  const { select, items } = perRow(opened, [condition], scope)
  const { sql, kind } = items[0]!
  if (kind === 'window' || hasRole(partsOf([condition]), 'window'))
    return { ...select, qualify: [...select.qualify, sql] }
  // QUALIFY needs a window function, and WHERE would hide rows from the earlier windows.
  if (opened.stage === STAGE.WINDOWS) return filter(scope.wrapped(opened), condition, scope)
  if (select.groupBy.length > 0) return { ...select, having: [...select.having, sql] }
  return { ...select, where: [...select.where, sql] }
}

function sort(input: Select, keys: readonly SortKey[], scope: StepScope): Select {
  const nodes = keys.map(({ node }) => node)
  const unsorted = input.limit === undefined ? input : scope.wrapped(input)
  const sortsDistinct = unsorted.distinct?.length === 0 && nodes.every(({ kind }) => kind === 'column')
  const { select, items } = perRow(sortsDistinct ? unsorted : openedFor(unsorted, nodes, scope), nodes, scope)
  const order = keys.map(({ direction }, at) => ({ item: items[at]!, direction }))
  // DuckDB refuses to sort by a constant NULL.
  return { ...select, order: order.filter(({ item }) => !/^\$\w+$/.test(item.sql)) }
}

function aggregate(input: Select, keys: readonly string[], named: NamedNodes, scope: StepScope): Select {
  const nodes = named.map(([, node]) => node)
  scope.refuse('window', nodes, 'is a window function: use it in withColumns(), before or after agg()')
  const select = scope.opened(input, STAGE.ROWS, [...keys.map(columnNode), ...nodes])
  const groups = keys.map(name => [name, scope.column(select, name)] as const)
  const items = named.map(([name, node]) => [name, scope.render(node, [select])] as const)
  for (const node of nodes) checkGrouped(node, keys, scope)
  const parts = partsOf(nodes)
  const hasTemplate = hasRole(parts, 'template')
  if (keys.length === 0 && !hasTemplate && !hasRole(parts, 'aggregate'))
    throw scope.error('it needs an aggregate, such as count()')
  // Without keys, only its aggregates make a SELECT return one row.
  const results = items.map(([name, item]): [string, Item] => [
    name,
    keys.length > 0 ? item : { ...item, kind: 'required' },
  ])
  return {
    ...select,
    columns: scope.columns([...groups, ...results]),
    groupBy: [...new Set(groups.map(([, { sql }]) => sql))],
    order: [],
    stage: keys.length === 0 || hasTemplate ? STAGE.FINAL : STAGE.GROUPS,
  }
}

function checkGrouped(node: ExpressionNode, keys: readonly string[], scope: StepScope): void {
  if (node.kind === 'column' && !keys.includes(node.name))
    throw scope.error(
      `${JSON.stringify(node.name)} is no key of groupBy(), so it needs an aggregate, such as first()`,
    )
  if (node.kind === 'call' && node.role === 'scalar')
    for (const operand of node.operands) checkGrouped(operand, keys, scope)
}

function explode(input: Select, name: string, isOuter: boolean, scope: StepScope): Select {
  const select = scope.opened(input, STAGE.ROWS, [columnNode(name)])
  const given = scope.column(select, name)
  const column = given.shape === 'empty' ? NO_LIST : given
  if (typeof column.shape === 'object' && 'fields' in column.shape)
    throw scope.error(`${JSON.stringify(name)} is a struct, not a list`)
  const list = isOuter ? `CASE WHEN len(${column.sql}) > 0 THEN ${column.sql} ELSE [NULL] END` : column.sql
  const element: Item = { sql: `unnest(${list})`, shape: itemShape(column.shape), kind: 'required' }
  const index: Item = { sql: `unnest(range(len(${list})))`, shape: 'other', kind: 'computed' }
  // A sort is not stable, so further keys keep the elements of a list together and in order.
  const further = select.order.length === 0 ? [] : [column, index].map(item => ({ item, direction: 'ASC' }))
  const columns = new Map(select.columns).set(name, element)
  return scope.wrapped({ ...select, columns, order: [...select.order, ...further] })
}
