import { isDynamicSql } from '../functions.ts'
import { argumentsOf, constantValue, isCall } from '../nodes.ts'
import { expressionsIn, queriesIn, type Expression, type Query } from '../tree.ts'

/** Scalar and table functions whose arguments decide the size of their result. */
const GENERATORS = new Set([
  'range',
  'generate_series',
  'repeat',
  'repeat_row',
  'list_resize',
  'array_resize',
  'list_reduce',
  'array_reduce',
  'reduce',
  'bitstring',
  'bitstring_agg',
  'equi_width_bins',
  'bar',
])
/** Padding up to this constant length is harmless. */
const PADDED_CHARS_MAX = 1_000
/** In the format of `printf` or `format`: a width from an argument, or one of four digits. */
const WIDE_FIELD = /\*|\{[^}]*\{|\d{4}/

/**
 * Whether a query can make many rows or long values out of little input. DuckDB can neither interrupt a single call nor
 * limit its memory, so only a worker may run such a query.
 */
export function mayGenerate(query: Query): boolean {
  return (
    queriesIn(query).some(({ type }) => type === 'RECURSIVE_CTE_NODE') ||
    expressionsIn(query).some(isGenerator)
  )
}

function isGenerator(call: Expression): boolean {
  if (!isCall(call)) return false
  const [first, second] = argumentsOf(call).map(constantValue)
  switch (call.function_name) {
    case 'lpad':
    case 'rpad':
      return typeof second !== 'number' || second > PADDED_CHARS_MAX
    case 'printf':
    case 'format':
      // In `x.printf('…')` the format is `x`.
      return typeof first !== 'string' || call.schema !== '' || WIDE_FIELD.test(first)
    default:
      return GENERATORS.has(call.function_name) || isDynamicSql(call)
  }
}
