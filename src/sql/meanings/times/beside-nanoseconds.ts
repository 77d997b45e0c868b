import { asDate, isTemporalTime } from '../../../base/values/temporal.ts'
import { containsType, type DataType } from '../../../rows/types/data-type.ts'
import { timeKindOf } from '../../duckdb/parameters.ts'
import { typed, withColumns } from '../../parser/nodes.ts'
import { groupsIn } from '../../parser/operand-groups.ts'
import { isExpression, replaceNode, type Expression } from '../../parser/tree.ts'
import { inBindOrder } from '../../parser/binding/type-probe.ts'
import type { DaySettings } from './day-conversion.ts'
import type { CheckedQuery } from '../loss-warnings.ts'
import { OperandTypes } from '../operand-types.ts'

const ORDERING = /^COMPARE_(?:LESS|GREATER|BETWEEN)/

/**
 * DuckDB orders an instant and a TIMESTAMP by the query's zone, but refuses that for the TIMESTAMP_NS that pandas writes.
 *
 *   seen < $since  →  seen < $since::TIMESTAMP
 */
export async function orderInstantsBesideNanoseconds(
  query: CheckedQuery & { spec: DaySettings },
): Promise<void> {
  const { tree, tables, binder, spec } = query
  if (![...tables.values()].flat().some(({ type }) => containsType(type, isNanoseconds))) return
  const types = new OperandTypes(query)
  const onWallClock = async (instant: Expression): Promise<Expression> => {
    const value = types.valueOf(instant)
    if (!isTemporalTime(value)) return withColumns(await binder.expression('instant::TIMESTAMP'), { instant })
    // A parameter is bound with microseconds only.
    const { date, restNs } = asDate(value)
    const time = date.toTemporalInstant().add({ nanoseconds: restNs })
    return typed(time.toZonedDateTimeISO(spec.settings.timeZone).toPlainDateTime().toString(), 'TIMESTAMP_NS')
  }
  for (const [comparison, scope] of inBindOrder(tree, tree)) {
    if (!isExpression(comparison) || !ORDERING.test(comparison.type)) continue
    const operands = [...new Set(groupsIn(comparison).flat())]
    const mayHaveNanoseconds = operands
      .flatMap(part => types.lineageOf({ part }))
      .some(({ type }) => type !== undefined && containsType(type, isNanoseconds))
    if (!mayHaveNanoseconds) continue
    const instants: Expression[] = []
    let hasNanoseconds = false
    for (const part of operands) {
      const value = types.valueOf(part)
      const type = value === undefined ? await types.of({ part }, scope) : undefined
      hasNanoseconds ||= type !== undefined && isNanoseconds(type)
      if ((type?.kind ?? timeKindOf(value)) === 'timestamptz') instants.push(part)
    }
    if (hasNanoseconds) for (const each of instants) replaceNode(each, await onWallClock(each))
  }
}

function isNanoseconds(type: DataType): boolean {
  return type.kind === 'timestamp' && type.unit === 'ns'
}
