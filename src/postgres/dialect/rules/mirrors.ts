import { checked, refuseWhen } from '../values/checks.ts'
import { fixed } from '../values/numerics.ts'
import { labelOf } from '../values/source-types.ts'
import { cast, type Value } from '../values/value.ts'
import { aggregateRule, directRule, rule, type Rule } from './rule.ts'

/** For the types that only the columns of mirrors have. An enum is also `sortable`. */
export const MIRRORS: readonly Rule[] = [
  directRule('output', 'anyenum', (_, a) => String(labelOf(a))),
  aggregateRule('mode', 'anyenum', ({ apply }) => apply('mode')),
  directRule('output', 'opaque', (_, a) => a.sql),
  rule('text', 'char', (_, a) => a.sql),
  // Unlike its output, the cast shows the mask of a single address.
  rule(
    'text',
    'inet | cidr',
    (_, a) =>
      `(${a} || CASE WHEN contains(${a}, '/') THEN '' WHEN contains(${a}, ':') THEN '/128' ELSE '/32' END)`,
  ),
  rule('int8', 'oid', (_, a) => a.sql),
  rule('time', 'timetz', (_, a) => cast(`regexp_replace(${a}, '[+-].*', '')`, 'time')),
  rule('numeric', 'money', (_, a) => numericOfMoney(a)),
]

/** Its text follows the source's `lc_monetary`. */
function numericOfMoney(money: Value): Value {
  const cents = String.raw`if(regexp_matches(${money}, '[-(]'), '-', '') || regexp_replace(${money}, '\D', '', 'g')`
  const refusal = refuseWhen(
    String.raw`NOT regexp_matches(${money}, '\d[.,]\d\d\D*$')`,
    'a cast to numeric of money that has no two decimals',
    'cast the column to text',
  )
  return fixed(checked(`CAST(${cents} AS DECIMAL(36, 0)) * 0.01`, refusal), 2)
}
