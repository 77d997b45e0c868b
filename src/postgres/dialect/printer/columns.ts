import { refuse } from '../refusal.ts'
import type { NodeOf } from '../tree/nodes.ts'
import { recordOf, Value } from '../values/value.ts'
import { keyReference } from './keys.ts'
import { outerScope, print, type Scope } from './scope.ts'

/** A column that is NULL only in the rows that an outer join adds. */
export const MARKER = '__is_present'

/** A column of an item of FROM, of a join, or of the groups. The number 0 stands for the whole row. */
export function columnReference(node: NodeOf<'VAR'>, inner: Scope): Value {
  const { varno, varattno } = node
  const scope = outerScope(inner, node.varlevelsup)
  const { groupexprs, joinaliasvars, eref } = scope.query.rtable[varno - 1]!
  const range = scope.ranges.get(varno)
  scope.references.count++
  if (varattno < 0) refuse('a system column such as ctid')
  if (groupexprs.length > 0) return keyReference(groupexprs, varattno - 1, scope)
  if (varattno > 0) return range?.columns[varattno - 1] ?? print(joinaliasvars[varattno - 1]!, scope)
  if (range === undefined) refuse('the whole row of a join')
  const row = recordOf(eref.colnames, range.columns)
  if (node.varnullingrels.length === 0) return row
  range.needsMarker = true
  return new Value(`CASE WHEN ${range.alias}.${MARKER} THEN ${row} END`, row.shape)
}
