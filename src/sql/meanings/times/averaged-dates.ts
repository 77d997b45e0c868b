import { containsType, type DataType } from '../../../rows/types/data-type.ts'
import { argumentsOf, calledName, castKind, withColumns } from '../../parser/nodes.ts'
import { ownExpressions, queriesIn, replaceNode, type Expression } from '../../parser/tree.ts'
import type { CheckedQuery } from '../loss-warnings.ts'
import { OperandTypes } from '../operand-types.ts'

const AVERAGES = new Set(['avg', 'mean'])
/** These make a date of numbers or texts. */
const MAKING_DATES = new Set(['make_date', 'getvariable'])

/**
 * DuckDB would average dates, seconds and milliseconds as TIMESTAMP_NS, which fails after the year 2262.
 *
 *   avg(due)  →  avg(due::TIMESTAMP)
 */
export async function averageDatesAsTimestamps(query: CheckedQuery): Promise<void> {
  const types = new OperandTypes(query)
  // This spares other averages the question to DuckDB.
  const mayBeDate = (part: Expression): boolean =>
    ownExpressions(part).some(makesDate) ||
    types.lineageOf({ part }).some(({ type }) => type === undefined || containsType(type, isCoarseTime))
  const dates: Expression[] = []
  for (const scope of queriesIn(query.tree))
    for (const call of ownExpressions(Object.values(scope))) {
      const [part] = AVERAGES.has(calledName(call)) ? argumentsOf(call) : []
      if (part === undefined || !mayBeDate(part)) continue
      const type = await types.of({ part }, scope)
      if (type !== undefined && isCoarseTime(type)) dates.push(part)
    }
  for (const due of dates.toReversed())
    replaceNode(due, withColumns(await query.binder.expression('due::TIMESTAMP'), { due }))
}

function makesDate(part: Expression): boolean {
  return part.class === 'CAST'
    ? ['date', 'timestamp'].includes(castKind(part))
    : MAKING_DATES.has(calledName(part))
}

/** Whether DuckDB averages this type as TIMESTAMP_NS. */
export function isCoarseTime(type: DataType): boolean {
  return type.kind === 'date' || (type.kind === 'timestamp' && (type.unit === 's' || type.unit === 'ms'))
}
