import { comparedOperands } from '../rules/comparisons.ts'
import { isOf } from '../rules/rule.ts'
import { call } from '../rules/rules.ts'
import type { NodeOf } from '../tree/nodes.ts'
import { checked, refuseWhen } from '../values/checks.ts'
import { shownType } from '../values/source-types.ts'
import { fieldsOf, isCollated, STAND_IN_PREFIX, Value } from '../values/value.ts'
import { mapItems, reusing, withVariables } from '../values/variables.ts'
import { collatedOperands } from './collated.ts'
import { print, type Scope } from './scope.ts'

/** The comparisons that have a syntax of their own. */

export function areSortable(values: readonly Value[]): boolean {
  return values.every(each => isOf('sortable', each))
}

/** A row is NULL if all its fields are, and NOT NULL if none is. */
export function nullTest({ arg, argisrow, nulltesttype }: NodeOf<'NULLTEST'>, scope: Scope): string {
  const value = print(arg, scope)
  const tested = argisrow ? fieldsOf(value) : [value]
  return tested
    .map(
      each =>
        `${argisrow ? (each.facts.uncast ?? each) : nullTested(each)} IS ${nulltesttype === 0 ? '' : 'NOT '}NULL`,
    )
    .join(' AND ')
}

/** A stand-in may be a composite, whose fields PostgreSQL would test. */
function nullTested(value: Value): string {
  const { spelling, intervalText, uncast } = value.facts
  if (!value.type.startsWith(STAND_IN_PREFIX) || isCollated(value))
    return spelling?.column ?? intervalText ?? uncast ?? value.sql
  return reusing([value], text =>
    checked(
      text,
      refuseWhen(
        String.raw`regexp_full_match(${text}, '(?s)\((.*,)?(,.*)?\)')`,
        `a test for NULL of a value of the type ${shownType(value.type)} that has an empty field`,
        'cast the column to text, which is NULL only if the whole value is',
      ),
    ),
  )
}

export function isDistinct(pair: readonly Value[]): string {
  if (areSortable(pair)) return comparedOperands('=', pair).join(' IS DISTINCT FROM ')
  return reusing(
    pair,
    (a, b) => `coalesce(NOT ${call('=', [a, b], 'bool')}, (${a} IS NULL) <> (${b} IS NULL))`,
  )
}

export function nullIf(pair: readonly Value[]): Value {
  return new Value(
    reusing(pair, (a, b) => `CASE WHEN ${call('=', [a, b], 'bool')} THEN NULL ELSE ${a} END`),
    pair[0]!.shape,
  )
}

/** `x = ANY (array)` and its relatives, which include IN. */
export function arrayComparison(
  { opno, useOr, args, inputcollid }: NodeOf<'SCALARARRAYOPEXPR'>,
  scope: Scope,
): string {
  const operator = scope.statement.operators.get(opno)!
  const left = print(args[0]!, scope)
  const array = print(args[1]!, scope)
  const { items = [] } = array.facts
  const compare = (a: Value, b: Value): Value =>
    call(operator, collatedOperands(operator, [a, b], inputcollid, scope), 'bool')
  if (items.length === 0)
    return withVariables([left, array], (a, list) =>
      quantified(
        mapItems(list, item => compare(a, item)),
        useOr,
      ),
    )
  if (operator === (useOr ? '=' : '<>') && areSortable([left, ...items])) {
    const [first, ...others] = comparedOperands(operator, [left, ...items])
    return `${first!} ${useOr ? '' : 'NOT '}IN (${others.join(', ')})`
  }
  return reusing([left, ...items], (a, ...others) =>
    others.map(item => compare(a, item)).join(useOr ? ' OR ' : ' AND '),
  )
}

/** One result decides, and otherwise a NULL among them gives NULL. */
function quantified(results: Value, deciding: boolean): string {
  return withVariables(
    [results],
    all =>
      `CASE WHEN list_contains(${all}, ${deciding}) THEN ${deciding} WHEN list_count(${all}) = len(${all}) THEN ${!deciding} END`,
  )
}

/** `(a, b) < (c, d)`: the first pair that is not equal decides. */
export function rowComparison(
  { opnos, largs, rargs, inputcollids }: NodeOf<'ROWCOMPAREEXPR'>,
  scope: Scope,
): string {
  const operator = scope.statement.operators.get(opnos[0]!)!
  return reusing(
    [...largs, ...rargs].map(each => print(each, scope)),
    (...values) => {
      const compare = (name: string, at: number): Value =>
        call(
          name,
          collatedOperands(name, [values[at]!, values[largs.length + at]!], inputcollids[at]!, scope),
          'bool',
        )
      const from = (at: number): string =>
        at === largs.length - 1
          ? compare(operator, at).sql
          : `if(${compare('=', at)}, ${from(at + 1)}, ${compare(operator, at)})`
      return from(0)
    },
  )
}
