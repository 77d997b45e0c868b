import { checked, failWhen } from '../values/checks.ts'
import type { Operand, Value } from '../values/value.ts'
import { reusing } from '../values/variables.ts'

/** DuckDB returns NaN or infinity for an argument outside a function's domain, where PostgreSQL fails. */

function failuresOf(name: string, x: Operand): string[] {
  if (name === 'sqrt')
    return [failWhen(`${x} < 0`, 'invalidPower', 'cannot take square root of a negative number')]
  if (['ln', 'log', 'log10'].includes(name))
    return [
      failWhen(`${x} = 0`, 'invalidLogarithm', 'cannot take logarithm of zero'),
      failWhen(`${x} < 0`, 'invalidLogarithm', 'cannot take logarithm of a negative number'),
    ]
  // DuckDB compares NaN as the greatest number.
  const isOutside = ['asin', 'acos'].includes(name) ? `abs(${x}) > 1 AND NOT isnan(${x})` : `isinf(${x})`
  return [failWhen(isOutside, 'outOfRange', 'input is out of range')]
}

/** Calls a root, a logarithm or a trigonometric function of a double. */
export function withinDomain(name: string, double: Value): string {
  return reusing([double], x => checked(`${name}(${x})`, ...failuresOf(name, x)))
}

export function logarithm(base: Value, double: Value): string {
  return reusing([base, double], (b, x) =>
    checked(
      `log(${b}, ${x})`,
      `WHEN ${b} IS NULL OR ${x} IS NULL THEN NULL`,
      ...[b, x].flatMap(each => failuresOf('log', each)),
      failWhen(`${b} = 1`, 'divisionByZero', 'division by zero'),
    ),
  )
}
