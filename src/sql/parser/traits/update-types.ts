import { calledName, parameterOf } from '../nodes.ts'
import { isExpression, walk, type Expression, type Query } from '../tree.ts'

const UPDATE_TYPES: ReadonlySet<unknown> = new Set(['update_preimage', 'update_postimage'])
const CHANGE_TYPES: ReadonlySet<unknown> = UPDATE_TYPES.union(new Set(['insert', 'delete']))
/** Each selects the same rows whether or not deletes and inserts are paired as updates. */
const NEUTRAL_LISTS = [
  new Set(['insert', 'update_postimage']),
  new Set(['delete', 'update_preimage']),
  CHANGE_TYPES,
]

/**
 * A table's changes have updates only if its keys are known. Otherwise an update is a delete and an insert. This tells whether
 * a query would notice:
 *
 *   _change_type = 'update_postimage'               yes
 *   _change_type IN ('insert', 'update_postimage')  no
 */
export function needsUpdates(tree: Query | undefined, parameters: ReadonlyMap<string, unknown>): boolean {
  let isNeeded = false
  walk(tree, node => {
    if (isExpression(node) && isList(node)) {
      const types = valuesIn(node, parameters).intersection(CHANGE_TYPES)
      if (NEUTRAL_LISTS.some(list => list.symmetricDifference(types).size === 0)) return false
    }
    isNeeded ||= constantValues(node, parameters).some(value => UPDATE_TYPES.has(value))
    return true
  })
  return isNeeded
}

/** `a IN (…)`, `a = … OR a = …`, `[…]`, or a parameter. */
function isList(node: Expression): boolean {
  if (node.type === 'CONJUNCTION_OR') return node.children.every(({ type }) => type === 'COMPARE_EQUAL')
  return (
    ['COMPARE_IN', 'COMPARE_NOT_IN'].includes(node.type) ||
    parameterOf(node) !== '' ||
    calledName(node) === 'list_value'
  )
}

function valuesIn(tree: Expression, parameters: ReadonlyMap<string, unknown>): Set<unknown> {
  const values = new Set<unknown>()
  walk(tree, node => constantValues(node, parameters).forEach(value => values.add(value)))
  return values
}

/** The value of a constant or a parameter, or its items if it is a list. */
function constantValues(node: object, parameters: ReadonlyMap<string, unknown>): unknown[] {
  if (isExpression(node)) return [parameters.get(parameterOf(node))].flat()
  return 'value' in node ? [node.value].flat() : []
}
