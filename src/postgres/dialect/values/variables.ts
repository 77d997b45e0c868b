import { arrayShape, columnName, itemShape, structOf, Value, type Operand } from './value.ts'

/** DuckDB's lambdas, for the items of arrays and as local variables. Their bodies cannot have subqueries or aggregates. */

/** A longer expression is not copied, or nested calls could grow exponentially. */
const COPIED_CHARS_MAX = 500

/** Parameters are named by their depth, so that equal expressions have equal text, as GROUP BY requires. */
let depth = 0

export function lambda(body: (parameter: string) => Operand): string {
  return withParameter(parameter => `lambda ${parameter}: ${body(parameter)}`)
}

/** Gets an item and its index, or the two operands of a reduction. */
export function pairLambda(body: (first: string, second: string) => Operand): string {
  return withParameter(first => withParameter(second => `lambda ${first}, ${second}: ${body(first, second)}`))
}

function withParameter(print: (parameter: string) => string): string {
  try {
    return print(`__v${++depth}`)
  } finally {
    depth--
  }
}

export function isCopyable({ sql, facts, isConstant }: Value): boolean {
  return isConstant || (sql.length <= COPIED_CHARS_MAX && facts.isVolatile !== true)
}

/** Computes each value once, and then the body. */
export function withVariables(values: readonly Value[], body: (...variables: Value[]) => Operand): string {
  const bound = values.filter(each => !each.isConstant)
  if (bound.length === 0) return String(body(...values))
  const variableOf = (value: Value, parameter: string): Value => {
    if (value.isConstant) return value
    const field = `struct_extract(${parameter}, '${columnName(bound.indexOf(value))}')`
    return new Value(bound.length === 1 ? parameter : field, value.shape)
  }
  const compute = lambda(parameter => body(...values.map(each => variableOf(each, parameter))))
  return `list_extract(list_transform([${bound.length === 1 ? bound[0]! : structOf(bound)}], ${compute}), 1)`
}

/** For a body that mentions values several times. Copies are faster than variables, where they are allowed. */
export function reusing(values: readonly Value[], body: (...values: Value[]) => Operand): string {
  return values.every(isCopyable) ? String(body(...values)) : withVariables(values, body)
}

export function mapItems(array: Value, convert: (item: Value) => Value): Value {
  let shape = itemShape(array.shape)
  const each = lambda(item => {
    const converted = convert(new Value(item, shape))
    shape = converted.shape
    return converted
  })
  return new Value(`list_transform(${array}, ${each})`, arrayShape(shape))
}
