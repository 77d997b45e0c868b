import { refuse } from '../refusal.ts'
import { commonShape, unified } from '../values/common-shape.ts'
import { lengthened } from '../values/long-numerics.ts'
import { refuseOpaque, storedOperands } from '../values/source-types.ts'
import { FLOATING, isArray, isOpaque, itemShape, type Shape, type Value } from '../values/value.ts'
import { directRule, isOf, rule, type Rule } from './rule.ts'
import { comparableTimes } from './times/comparable.ts'

export const COMPARISON_OPERATORS = ['=', '<>', '<', '<=', '>', '>=']

/** That of a plain `numeric` in a table. */
const PLAIN_SCALE = 18

export const COMPARISONS: readonly Rule[] = [
  directRule(
    COMPARISON_OPERATORS.join(' '),
    'sortable sortable',
    ({ name }, a, b) => `(${comparedOperands(name, [a, b]).join(` ${name} `)})`,
  ),
  rule('num_nulls num_nonnulls', 'any ...', ({ name }, ...args) =>
    args.map(each => `CAST(${each} IS ${name === 'num_nulls' ? '' : 'NOT '}NULL AS INTEGER)`).join(' + '),
  ),
]

/** The SQL of sortable values, for comparing the first with the others. */
export function comparedOperands(operator: string, values: readonly Value[]): string[] {
  const stored = storedOperands(operator, values)
  if (stored !== undefined) return stored
  const isEquality = operator === '=' || operator === '<>'
  const isTestForZero = values.length === 2 && values.some(({ facts }) => Number(facts.constant) === 0)
  if (isEquality && !isTestForZero && values.some(({ shape }) => shape.hasRoundingError))
    refuse(`${operator} after arithmetic on a quotient`, 'round the number first')
  if (values.some(({ shape }) => shape.isLong)) return unified(values).map(String)
  if (needsLongForm(values)) return values.map(each => lengthened(each, commonShape(values).scale).sql)
  const hasOneVariable = values.filter(each => !each.isStable).length === 1
  return comparableTimes(values).map(({ sql, facts }) =>
    hasOneVariable && (!facts.stored || values.every(fitsNanoseconds)) ? (facts.uncast ?? sql) : sql,
  )
}

/** DuckDB would cast a column to the many decimals of a constant, where its whole digits may not fit. */
function needsLongForm(values: readonly Value[]): boolean {
  const { scale } = commonShape(values)
  const hasAll = ({ shape }: Value): boolean => shape.scale === scale
  return scale > PLAIN_SCALE && scale !== FLOATING && values.filter(hasAll).every(each => each.isConstant)
}

/** DuckDB compares a column of nanoseconds only with local times of a few centuries. */
function fitsNanoseconds({ type, facts: { constant } }: Value): boolean {
  return type !== 'timestamptz' && (constant === undefined || /^(1[7-9]|2[01])\d\d-/.test(constant))
}

/** Refuses a key that DuckDB would sort or group differently. */
export function checkKey(shape: Shape, use: 'sorting' | 'grouping' | 'comparing', isPart = false): void {
  // Only a whole key is sorted without its padding.
  const isPaddedKey =
    shape.type === 'bpchar' && (use === 'grouping' ? shape.width !== undefined : use === 'sorting' && !isPart)
  if (isArray(shape)) checkKey(itemShape(shape), use, true)
  else if (shape.fields) for (const field of shape.fields) checkKey(field.shape, use, true)
  else if (isOpaque(shape)) refuseOpaque(`${use} by the type`, shape.type)
  else if (!isOf('sortable', shape) && !isPaddedKey)
    refuse(`${use} by the type ${shape.type}`, 'cast it to text')
}

/** Returns the key, unless `checkKey` refuses to group by it. */
export function groupable(key: Value): Value {
  checkKey(key.shape, 'grouping')
  return key
}
