import { folded } from '../../duckdb/sql-text.ts'
import { argumentsOf, calledName } from '../../parser/nodes.ts'
import { expressionsIn, replaceNode } from '../../parser/tree.ts'
import { usedInCheck } from '../compared-columns.ts'
import type { CheckedQuery } from '../loss-warnings.ts'
import { OperandTypes } from '../operand-types.ts'

export const HOUR: RegExp = /^(?:h|hrs?|hours?)$/

/**
 * When clocks go back, DuckDB's `date_trunc` moves a time of the first of the two equal hours forward, into the second.
 *
 *   date_trunc('hour', t)  →  CASE WHEN date_trunc('hour', t) > t THEN ‹t without its minutes› ELSE date_trunc('hour', t) END
 */
export async function keepRepeatedHours(query: CheckedQuery): Promise<void> {
  if (!query.spec.isZoned) return
  const types = new OperandTypes(query)
  const calls = expressionsIn(query.tree).filter(call => {
    const [unit, time] = /^date_?trunc$/.test(calledName(call)) ? argumentsOf(call) : []
    if (unit === undefined || time === undefined || !HOUR.test(folded(types.textOf(unit) ?? 'hour')))
      return false
    const type = types.traced({ part: time })
    return type?.kind !== 'date' && !(type?.kind === 'timestamp' && type.meaning === 'wall-clock')
  })
  const corrected = (time: string): string => {
    const start = `date_trunc(unit, ${time})`
    return `CASE WHEN ${start} > ${time} THEN date_trunc('minute', ${time}) - to_minutes(minute(${time})) ELSE ${start} END`
  }
  // A change copies its operand, so the changes within that come first.
  for (const call of calls.toReversed()) {
    const [unit, time] = argumentsOf(call)
    replaceNode(call, {
      ...(await usedInCheck(time!, corrected, query.binder, { unit: unit! })),
      alias: call.alias,
    })
  }
}
