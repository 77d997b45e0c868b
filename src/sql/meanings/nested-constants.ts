import { containsKind } from '../../rows/types/data-type.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { comparedIn, isConstant } from '../parser/faults/query-block.ts'
import { isNestedConstant } from '../parser/faults/rewrite-faults.ts'
import { isOfFormerView } from '../parser/former-views.ts'
import { fieldsOf, statedType, withArguments, withColumns } from '../parser/nodes.ts'
import { ownExpressions, queriesIn, replaceNode, type Expression } from '../parser/tree.ts'
import type { CheckedQuery } from './loss-warnings.ts'
import { OperandTypes } from './operand-types.ts'

/**
 * DuckDB's optimizer casts a constant list, struct or row to the type of the value beside it, even if that rounds it.
 * This gives the value the common type first, in a form that the optimizer does not look into. The index 0 yields NULL.
 *
 *   counts = [1.5]          →  coalesce(counts, [[1.5]][0]) = [1.5]
 *   (count, id) > (1.5, 7)  →  (coalesce(count, [1.5][0]), id) > (1.5, 7)
 *
 * @throws SQL_INVALID
 */
export async function protectNestedConstants(query: CheckedQuery): Promise<void> {
  const { tree, binder } = query
  const types = new OperandTypes(query)
  const mayBeRounded = (bound: Expression): boolean =>
    isConstant(bound) &&
    ownExpressions(bound).some(part => hasFineType(part) || hasFraction(types.valueOf(part)))
  const isNested = (bound: Expression): boolean =>
    isNestedConstant(bound) || Array.isArray(types.valueOf(bound))

  const boundsOf = new Map<Expression, Expression[]>()
  const scopes = queriesIn(tree).filter(scope => !isOfFormerView(scope))
  for (const scope of scopes)
    for (const operands of ownExpressions(Object.values(scope)).map(comparedIn)) {
      if (!ownExpressions(operands.filter(isConstant)).some(isNested)) continue
      const rows = operands.map(fieldsOf)
      const areRows = rows.every(fields => fields.length === rows[0]!.length)
      for (const group of areRows ? rows[0]!.map((_, at) => rows.map(fields => fields[at]!)) : [operands]) {
        const bounds = group.filter(mayBeRounded)
        for (const part of bounds.length === 0 ? [] : group.filter(each => !isConstant(each))) {
          const type = await types.of({ part }, scope)
          if (type !== undefined && containsKind(type, 'integer', 'decimal', 'date'))
            boundsOf.set(part, bounds)
        }
      }
    }
  if (boundsOf.size === 0) return
  const template = await binder.expression('coalesce(x, bounds[0])')
  const list = await binder.expression('list_value()')
  // A change copies its operand, so the changes within that come first.
  for (const [x, bounds] of [...boundsOf].toReversed())
    replaceNode(x, { ...withColumns(template, { x, bounds: withArguments(list, bounds) }), alias: x.alias })
  // Unlike a comparison, coalesce() converts no texts.
  const failure = await binder.failureOf(tree)
  if (failure !== undefined)
    throw sqlInvalid(
      `a constant list or struct would be rounded in a comparison: give each text in it its type, as in DATE '2026-01-22' (${failure})`,
    )
}

/** A literal or cast that may have a fraction or a time of day. Decimals and nested types have no stated type. */
function hasFineType(part: Expression): boolean {
  if (part.class !== 'CONSTANT' && part.class !== 'CAST') return false
  const type = statedType(part)
  return type === undefined || containsKind(type, 'float', 'timestamp', 'timestamptz')
}

function hasFraction(value: unknown): boolean {
  return Array.isArray(value)
    ? value.some(hasFraction)
    : typeof value === 'number' && !Number.isInteger(value)
}
