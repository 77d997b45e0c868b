import { TRY_PREFIX } from '../../duckdb/sql-text.ts'
import type { Binder } from '../binding/binder.ts'
import { forTry } from './for-try.ts'
import { isRandomCall, RANDOM_FUNCTIONS } from '../functions.ts'
import { argumentsOf, calledName, constantValue, isCastToText, nameParts, withColumns } from '../nodes.ts'
import { pinChangingNames } from './pinned-values.ts'
import { isSign, isWord, type Token } from '../text/tokens.ts'
import {
  expressionsIn,
  fromsIn,
  ownExpressions,
  queriesIn,
  replaceNode,
  subqueriesIn,
  type Expression,
  type Query,
  type WindowCall,
} from '../tree.ts'

/** Rewrites what DuckDB would refuse or read otherwise than Shoal's dialect, where neither a setting nor a macro helps. */

/** The arguments for which a function failed. DuckDB now returns NaN or infinity, which TRY would pass on. */
const UNDEFINED_FOR: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'x <= 0': ['ln', 'log', 'log2', 'log10'],
    'x < 0': ['sqrt'],
    'abs(x) > 1 AND NOT isnan(x)': ['asin', 'acos', 'atanh'],
    'isinf(x)': ['sin', 'cos', 'tan'],
    'isinf(x) OR x = 0': ['cot'],
    'x = 0': ['gamma', 'lgamma'],
  }).flatMap(([condition, names]) => names.map(name => [name, condition] as const)),
)
/** The window functions that mean the same with an order of their own as with that of their window. */
const SELF_ORDERED = new Set(['row_number', 'rank', 'percent_rank', 'cume_dist', 'ntile', 'lag', 'lead'])
/** Their only column has the name of the function. */
const SERIES = ['range', 'generate_series', 'unnest']

/** Whether `restoreDialect` may change a query. It spares tasks the parsing of most. */
export function mayNeedRestoring(tokens: readonly Token[], { udfs }: Binder): boolean {
  const called = new Set(tokens.filter((_, at) => isSign(tokens[at + 1], '(')).map(({ value }) => value))
  const calls = (names: Iterable<string>): boolean => [...names].some(name => called.has(name))
  const has = (
    test: (before: Token | undefined, token: Token, after: Token | undefined) => boolean,
  ): boolean => tokens.some((token, at) => test(tokens[at - 1], token, tokens[at + 1]))
  // SELECT id AS id, (SELECT …) … GROUP BY …
  const mayHaveNeedlessAlias = (): boolean =>
    has((_, token) => isWord(token, 'group')) &&
    has((column, token, alias) => isWord(token, 'as') && column?.value === alias?.value) &&
    has(
      (before, open, first) =>
        isSign(open, '(') && isWord(first, 'select') && !isWord(before, 'from', 'join', 'as'),
    )
  return (
    calls(['concat_ws', ...SERIES]) ||
    (calls(['try']) && calls(UNDEFINED_FOR.keys())) ||
    (called.has('over') && calls(udfs.map(({ name }) => name.toLowerCase()))) ||
    (calls(SELF_ORDERED) && calls(RANDOM_FUNCTIONS)) ||
    mayHaveNeedlessAlias()
  )
}

/**
 * Mutates the tree, and keeps its column names. A second call changes nothing.
 * @returns whether the tree has changed
 * @throws NotDistributable
 */
export async function restoreDialect(tree: Query, binder: Binder): Promise<boolean> {
  let hasChanged = nameSeriesColumns(tree)
  // Inner queries and expressions come first, because a wrapper copies its value.
  for (const query of queriesIn(tree).toReversed()) {
    if (dropNeedlessAliases(query)) hasChanged = true
    const expressions = ownExpressions(Object.values(query))
    const windows = expressions
      .filter(each => each.class === 'WINDOW')
      .filter(each => hasRandomOrder(each, binder))
    const wrappers = new Map([...expressions.flatMap(guardsInTry), ...expressions.flatMap(joinedTexts)])
    const keys = expressions.flatMap(each => udfKeysOf(each, binder))
    if (windows.length + wrappers.size + keys.length === 0) continue
    hasChanged = true
    await pinChangingNames(query, new Set([...windows, ...wrappers.keys(), ...keys]), binder)
    for (const node of expressions.toReversed()) {
      if (node.class === 'WINDOW' && windows.includes(node)) replaceNode(node, withOwnOrder(node))
      const sql = wrappers.get(node)
      if (sql !== undefined) replaceNode(node, withColumns(await binder.expression(sql), { x: node }))
    }
    for (const key of keys) replaceNode(key, forTry(key, binder))
  }
  return hasChanged
}

/**
 * DuckDB would name the column after the alias of the table.
 *
 *   FROM range(3) AS r  →  FROM range(3) AS r(range)
 */
function nameSeriesColumns(tree: Query): boolean {
  const series = fromsIn(tree)
    .filter(from => from.type === 'TABLE_FUNCTION')
    .filter(from => from.alias !== '' && !from.column_name_alias?.length)
    .filter(from => SERIES.includes(from.function.function_name))
  for (const from of series) from.column_name_alias = [from.function.function_name]
  return series.length > 0
}

/**
 * In a subquery, DuckDB takes the name for the alias, and then does not find it among the keys.
 *
 *   SELECT id AS id, (SELECT … WHERE n = id) … GROUP BY id  →  SELECT id, (SELECT … WHERE n = id) … GROUP BY id
 */
function dropNeedlessAliases(query: Query): boolean {
  if (query.type !== 'SELECT_NODE' || query.group_expressions.length === 0) return false
  const subqueries = subqueriesIn([query.select_list, query.having, query.qualify, query.modifiers])
  const mentioned = new Set(
    queriesIn(subqueries)
      .flatMap(inner => ownExpressions(Object.values(inner)))
      .map(each => nameParts(each).join('.').toLowerCase()),
  )
  const items = query.select_list.filter(
    item => item.alias === nameParts(item).at(-1) && mentioned.has(item.alias.toLowerCase()),
  )
  for (const item of items) item.alias = ''
  return items.length > 0
}

/**
 * DuckDB knows all udfs as volatile, and refuses such keys of a window. So these keys call copies that are not declared volatile.
 *
 *   OVER (PARTITION BY host(url))  →  OVER (PARTITION BY __udf_try_host(…))
 */
function udfKeysOf(window: Expression, binder: Binder): Expression[] {
  if (window.class !== 'WINDOW' || binder.udfs.length === 0) return []
  const hasStableCopy = (call: Expression): boolean =>
    binder.udfs.some(({ name }) => name === TRY_PREFIX + calledName(call))
  const keys = [...window.partitions, ...window.orders.map(({ expression }) => expression)]
  return keys.filter(key => expressionsIn(key).some(hasStableCopy))
}

function hasRandomOrder(window: WindowCall, binder: Binder): boolean {
  const isVolatile = (each: Expression): boolean => isRandomCall(each) || binder.isVolatileUdf(each)
  return (
    SELF_ORDERED.has(window.function_name) &&
    window.arg_orders.length === 0 &&
    ownExpressions(window.orders).some(isVolatile)
  )
}

/**
 * DuckDB refuses the first form. The second would observe a frame.
 *
 *   ntile(5) OVER (PARTITION BY shop ORDER BY random())  →  ntile(5 ORDER BY random()) OVER (PARTITION BY shop)
 */
function withOwnOrder(window: WindowCall): WindowCall {
  const frame = { start: 'UNBOUNDED_PRECEDING', end: 'UNBOUNDED_FOLLOWING', exclude_clause: 'NO_OTHER' }
  return { ...window, ...frame, start_expr: null, end_expr: null, orders: [], arg_orders: window.orders }
}

/** An argument, and the SQL of `x` that replaces it. */
type Wrapper = [Expression, string]

const OUTSIDE_DOMAIN = 'a number outside the domain of its function'

/**
 * TRY allows no `error()`, and nothing else that is volatile, so the argument may be repeated.
 *
 *   TRY(sqrt(n))  →  TRY(sqrt(CASE WHEN n < 0 THEN ‹a cast that fails› ELSE n END))
 */
function guardsInTry(expression: Expression): Wrapper[] {
  if (expression.type !== 'OPERATOR_TRY') return []
  return ownExpressions(expression).flatMap(call => {
    const condition = UNDEFINED_FOR.get(calledName(call))
    if (condition === undefined) return []
    const given = argumentsOf(call)
    const isBase = (at: number): boolean => at === 0 && given.length === 2
    return given.flatMap((argument, at): Wrapper[] => {
      const fails = `${condition}${isBase(at) ? ' OR x = 1' : ''}`.replaceAll('x', 'CAST(x AS DOUBLE)')
      return isGuard(argument)
        ? []
        : [[argument, `CASE WHEN ${fails} THEN CAST('${OUTSIDE_DOMAIN}' AS DOUBLE) ELSE x END`]]
    })
  })
}

function isGuard(value: Expression): boolean {
  const result = value.class === 'CASE' ? value.case_checks[0]?.then_expr : undefined
  return result?.class === 'CAST' && constantValue(result.child) === OUTSIDE_DOMAIN
}

/**
 * DuckDB would join the items of a list, instead of taking its text.
 *
 *   concat_ws(' ', name, tags)  →  concat_ws(' ', name::VARCHAR, tags::VARCHAR)
 */
function joinedTexts(call: Expression): Wrapper[] {
  if (calledName(call) !== 'concat_ws') return []
  const mayBeList = (argument: Expression): boolean =>
    argument.class !== 'CONSTANT' && argument.type !== 'OPERATOR_UNPACK' && !isCastToText(argument)
  return argumentsOf(call)
    .slice(1)
    .filter(mayBeList)
    .map(argument => [argument, 'CAST(x AS VARCHAR)'])
}
