import { folded } from '../../duckdb/sql-text.ts'
import type { FaultWith } from '../../duckdb/version/faults.ts'
import type { Binder } from '../binder.ts'
import { isRandomCall, isUnnest, windowsOf } from '../functions.ts'
import {
  argumentsOf,
  calledName,
  conjuncts,
  constantValue,
  leavesOf,
  nameParts,
  signature,
} from '../nodes.ts'
import { expressionsIn, fromsIn, ownExpressions, queriesIn } from '../tree.ts'
import type { Expression, From, Join, Query } from '../tree.ts'
import { isConstant } from './query-block.ts'

/** DuckDB turns an IN list of this many values into a join. */
const JOINED_VALUES_MIN = 5
/** Without the join, each row is compared with each value, which is too slow for a longer list. */
const COMPARED_VALUES_MAX = 100

/** The faults that a tree shows. It does not show implicit casts. */
export type VisibleFault = Exclude<FaultWith<'detect'>, 'zonedDateBounds'>

/** Whether a query can meet each fault. A false alarm only costs an optimization. */
export const DETECTORS: Record<VisibleFault, (tree: Query, binder: Binder) => boolean> = {
  emptyAntiJoin: tree => joinsIn(tree).some(isRangeAntiJoin),

  correlatedInequality: tree => expressionsIn(subqueriesIn(tree)).some(isInequalityOfColumns),

  joinOverLimit(tree) {
    const inputs = [...joinsIn(tree).map(({ left, right }) => [left, right]), ...subqueryJoinInputsIn(tree)]
    return (
      inputs.length > 0 &&
      queriesIn([inputs, ctesIn(tree)]).some(each => isLimited(each) || hasDistinctOn(each))
    )
  },

  topOverLimit(tree) {
    const sorts = queriesIn(tree).filter(isSorted)
    // A sort reads all its input before a top-N above it can filter the scan.
    return (
      sorts.length > 0 && queriesIn([sorts, ctesIn(tree)]).some(each => isLimited(each) && !isSorted(each))
    )
  },

  volatileFilter(tree, binder) {
    const isVolatile = (conditions: unknown): boolean =>
      ownExpressions(conditions).some(each => isRandomCall(each) || binder.isVolatileUdf(each))
    return queriesIn(tree).some(query => {
      if (query.type !== 'SELECT_NODE') return false
      if (isVolatile([query.having, query.qualify])) return true
      return isVolatile(query.where_clause) && queriesIn([query.from_table, ctesIn(tree)]).some(combinesRows)
    })
  },

  innerAnchor: tree =>
    expressionsIn(tree).some(
      call => calledName(call) === 'regexp_matches' && argumentsOf(call).some(hasInnerAnchor),
    ),

  repeatedInTry(tree) {
    const all = expressionsIn(tree)
    const tried = expressionsIn(all.filter(({ type }) => type === 'OPERATOR_TRY')).filter(mayFail)
    const keyOf = (each: Expression): string => signature({ ...each, alias: '' })
    const copies = Map.groupBy(all.filter(mayFail), keyOf)
    return tried.some(each => copies.get(keyOf(each))!.length > 1)
  },

  guardedInList(tree) {
    const guards = expressionsIn(tree).filter(({ type }) => type === 'CASE_EXPR' || type === 'OPERATOR_TRY')
    return expressionsIn(guards).some(each => {
      if (each.type !== 'COMPARE_IN' && each.type !== 'COMPARE_NOT_IN') return false
      const [operand, ...values] = argumentsOf(each)
      const isAffected = values.length >= JOINED_VALUES_MIN && values.length <= COMPARED_VALUES_MAX
      return isAffected && ownExpressions(operand).some(mayFail)
    })
  },

  lateralUnnest: tree =>
    queriesIn(joinsIn(tree)).some(query => {
      if (query.type !== 'SELECT_NODE' || query.from_table.type !== 'EMPTY') return false
      const parts = ownExpressions(query.select_list)
      const unnested = new Set(ownExpressions(parts.filter(isUnnest)))
      return unnested.size > 0 && parts.some(each => each.class === 'COLUMN_REF' && !unnested.has(each))
    }),
}

function joinsIn(tree: Query): Join[] {
  return fromsIn(tree).filter(from => from.type === 'JOIN')
}

function subqueriesIn(tree: Query): Query[] {
  return expressionsIn(tree).flatMap(each => (each.class === 'SUBQUERY' ? [each.subquery.node] : []))
}

function ctesIn(tree: Query): Query[] {
  return queriesIn(tree).flatMap(({ cte_map: ctes }) => ctes.map.map(({ value }) => value.query.node))
}

/** DuckDB joins each subquery to the FROM clause of its query. */
function subqueryJoinInputsIn(tree: Query): (From | Query)[] {
  const outer = queriesIn(tree)
    .filter(query => query.type === 'SELECT_NODE')
    .filter(query => ownExpressions(Object.values(query)).some(each => each.class === 'SUBQUERY'))
  return [...outer.map(query => query.from_table), ...subqueriesIn(tree)]
}

/** Statistics never prove an equality, so a join with a key is safe. */
function isRangeAntiJoin({ join_type: type, condition, left, right }: Join): boolean {
  if (type !== 'ANTI') return false
  const isKey = (test: Expression): boolean =>
    test.class === 'COMPARISON' &&
    (test.type === 'COMPARE_EQUAL' || test.type === 'COMPARE_NOT_DISTINCT_FROM') &&
    [left, right].every(side => isColumnOf(test.left, side) || isColumnOf(test.right, side))
  const hasRange = ownExpressions(condition).some(each => /LESSTHAN|GREATERTHAN|BETWEEN/.test(each.type))
  return hasRange && !conjuncts(condition).some(isKey)
}

function isColumnOf(reference: Expression, side: From): boolean {
  const [table = '', column] = nameParts(reference)
  return column !== undefined && leavesOf(side).some(({ alias }) => folded(alias) === folded(table))
}

function isInequalityOfColumns(test: Expression): boolean {
  if (test.class !== 'COMPARISON') return false
  const isInequality = test.type === 'COMPARE_NOTEQUAL' || test.type === 'COMPARE_DISTINCT_FROM'
  return isInequality && !isConstant(test.left) && !isConstant(test.right)
}

/** OFFSET 0 alone is an optimization fence, and keeps all rows. */
function isLimited({ modifiers }: Query): boolean {
  return modifiers.some(
    each => 'limit' in each && (each.limit !== null || constantValue(each.offset ?? undefined) !== 0),
  )
}

function isSorted({ modifiers }: Query): boolean {
  return modifiers.some(({ type }) => type === 'ORDER_MODIFIER')
}

function hasDistinctOn({ modifiers }: Query): boolean {
  return modifiers.some(each => each.type === 'DISTINCT_MODIFIER' && each.distinct_on_targets.length > 0)
}

function combinesRows(query: Query): boolean {
  if (query.type === 'SET_OPERATION_NODE') return !query.setop_all || !query.setop_type.startsWith('UNION')
  if (query.type !== 'SELECT_NODE') return false
  const isGrouped = query.group_sets.length > 0 || query.aggregate_handling === 'FORCE_AGGREGATES'
  return (
    isGrouped ||
    windowsOf(query).length > 0 ||
    query.modifiers.some(({ type }) => type === 'DISTINCT_MODIFIER')
  )
}

/** A pattern with groups, classes or alternatives does not become LIKE. */
function hasInnerAnchor(pattern: Expression): boolean {
  const plain = String(constantValue(pattern)).replaceAll(/\\./gs, '_')
  return !/[[(|]/.test(plain) && /.\^|\$./s.test(plain)
}

function mayFail(expression: Expression): boolean {
  const isStrictCast = expression.class === 'CAST' && !expression.try_cast
  return (isStrictCast || expression.class === 'FUNCTION') && !isConstant(expression)
}
