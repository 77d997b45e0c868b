import { inspect } from 'node:util'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { failure } from '../compiler/conversions.ts'
import { reusing } from '../tree/lambdas.ts'
import { isDecimal, isDouble } from '../tree/shape.ts'
import { sql, type Term } from '../tree/sql.ts'

/** Checks of arguments. Untyped DataFrames get no help from the compiler. */

export function checkArgument(
  isValid: boolean,
  method: string,
  expected: string,
  given: unknown,
): asserts isValid {
  if (!isValid) throw sqlInvalid(`${method}() takes ${expected}, not ${inspect(given, { depth: 1 })}`)
}

export function checkCount(method: string, count: number, given: readonly unknown[]): void {
  const expected = count === 1 ? '1 argument' : `${count === 0 ? 'no' : count} arguments`
  checkArgument(given.length === count, method, expected, given)
}

export function integerArgument(method: string, given: unknown): number {
  checkArgument(typeof given === 'number' && Number.isSafeInteger(given), method, 'an integer', given)
  return given
}

/** An operand that counts something. A cast would round a fraction, so a constant is refused, and a row fails the query. */
export function wholeNumber(method: string, operand: Term): Term {
  const { shape, sql: node } = operand
  if (!isDouble(shape) && !(isDecimal(shape) && shape.scale > 0)) return operand
  if (node.kind === 'parameter') {
    checkArgument(Number.isInteger(node.value), method, 'a whole number', node.value)
    return operand
  }
  const reason = `is not what ${method}() takes, a whole number: apply round() or floor() first`
  const checked = reusing(
    operand,
    x => sql`(CASE WHEN ${x} <> trunc(${x}) THEN ${failure(x, reason)} ELSE ${x} END)`,
  )
  return { sql: checked, shape: 'double' }
}

/** The value of a method's only option, which is false by default. */
export function flagOption(method: string, flag: string, options: unknown = {}): boolean {
  const expected = `options such as { ${flag}: true }`
  checkArgument(
    typeof options === 'object' && options?.constructor?.name === 'Object',
    method,
    expected,
    options,
  )
  const entries = Object.entries(options).filter(([, value]) => value !== undefined)
  const isValid = entries.every(([name, value]) => name === flag && typeof value === 'boolean')
  checkArgument(isValid, method, expected, options)
  return entries.some(([, value]) => value === true)
}
