import { inspect, types } from 'node:util'
import { hasCode } from '../../base/errors.ts'
import { callSite } from '../../rdd/call-site.ts'
import { checkOptions, type OptionNames } from '../../rdd/known-options.ts'
import { parseDeclaredType, type ParquetType } from '../../rows/types/declared-types.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { Expr, udfCall } from '../frame/columns/expr.ts'
import { runningCallbacks } from '../frame/methods/nodes.ts'
import type { Operand, ValueOf } from '../frame/columns/value-types.ts'
import type { SqlTypeInput, SqlTypeValue } from '../frame/sql-type.ts'
import { definitions, type UdfDefinition } from '../udf/definition.ts'

/** The options of `udf`. */
export interface UdfOptions<CallsOnNull extends boolean = boolean> {
  /**
   * Calls the function with NULL arguments too, as `null`. Otherwise a NULL argument gives NULL without a call.
   * @default false
   */
  callsOnNull?: CallsOnNull
  /**
   * Whether equal arguments may give different results. A volatile function runs in a single task, and all readers of
   * its step see the same values. Pass true if it takes ids from a package, and false if it reads the clock only to log.
   * With false, rows with equal text may share a call even if it uses a package.
   * @default whether its source names `Math.random`, the clock or the like
   */
  volatile?: boolean
  /**
   * The type in which it gets integers of more than 32 bits. With `'number'`, a value beyond 2^53 fails the query.
   * `'bigint'` also allows it to divide two of them.
   * @default the option of `connect()`, or else bigints
   */
  integers?: 'bigint' | 'number'
}

/** A function for queries, as {@link udf} returns it. `Null` is `null` if a NULL argument gives NULL without a call. */
export interface Udf<Args extends unknown[] = never, Result = unknown, Null = unknown> {
  /** Applies the function to columns or values in a step of a DataFrame. It returns an expression, not the result. */
  <Given extends { [At in keyof Args]: Operand<Args[At] | Null> }>(
    ...args: Given & unknown[]
  ): Expr<Result | NullFrom<Given[number & keyof Given], Null>>
  /** The SQL type of its results. */
  readonly returns: string
}

/** `Null` if one of the operands is nullable. */
type NullFrom<Given, Null> = null extends ValueOf<Given> ? Null : never

/** Makes the compiler name the remedy for a function that returns a promise. */
type Synchronous<Returned> = 0 extends 1 & Returned
  ? unknown
  : [Extract<Returned, PromiseLike<unknown> | Generator | AsyncGenerator>] extends [never]
    ? unknown
    : 'a udf is synchronous: use mapAsync()'

const ONLY_IN_QUERIES =
  'only queries and DataFrames can call one: elsewhere, call the function that udf() got'
const OPTIONS = { callsOnNull: true, volatile: true, integers: true } satisfies OptionNames<UdfOptions>

/**
 * Makes a function callable in queries and DataFrames. It runs inside the DuckDB of each task, and travels like any
 * closure. It must be synchronous, and pure unless it is `volatile`, because DuckDB may call it more or less often
 * than once a row.
 * @param type The SQL type of its results. `null` and `undefined` give NULL.
 * @example
 * const host = udf('VARCHAR', (url: string) => new URL(url).host)
 * const query = mesh.sql(`select host('https://example.org/a') as host`, { functions: { host } })
 * await query.collect() // → [ { host: 'example.org' } ]
 */
export function udf<
  const Type extends ParquetType,
  Args extends unknown[],
  Returned extends SqlTypeInput<Type> | null | undefined,
  CallsOnNull extends boolean = false,
>(
  type: Type,
  fn: ((...args: Args) => Returned) & NoInfer<Synchronous<Returned>>,
  options?: UdfOptions<CallsOnNull>,
): Udf<
  Args,
  SqlTypeValue<Type> | ([Returned] extends [{}] ? never : null),
  CallsOnNull extends true ? never : null
>
export function udf(type: string, fn: UdfDefinition['fn'], options?: UdfOptions): Udf {
  const site = callSite()
  if (typeof fn !== 'function')
    throw sqlInvalid(`udf() takes an SQL type and a function, as in udf('INTEGER', text => text.length)`)
  if (types.isAsyncFunction(fn) || types.isGeneratorFunction(fn))
    throw sqlInvalid(
      'a udf returns one value synchronously, so it cannot be an async function or a generator: ' +
        'use mapAsync() or flatMap() on the rows of the query',
    )
  checkOptions('udf', options, OPTIONS)
  const { callsOnNull = false, volatile: isVolatile, integers } = options ?? {}
  if (typeof callsOnNull !== 'boolean')
    throw sqlInvalid(`callsOnNull is true or false, not ${inspect(callsOnNull)}`)
  if (isVolatile !== undefined && typeof isVolatile !== 'boolean')
    throw sqlInvalid(`volatile is true or false, not ${inspect(isVolatile)}`)
  if (integers !== undefined && integers !== 'bigint' && integers !== 'number')
    throw sqlInvalid(`integers is 'bigint' or 'number', not ${inspect(integers)}`)
  checkType(type)
  const definition = { returns: type, callsOnNull, isVolatile, integers, site, fn }
  const call = (...operands: unknown[]): Expr<never> => {
    if (runningCallbacks.length > 0 || operands.some(each => each instanceof Expr))
      return udfCall(definition, operands)
    throw sqlInvalid(
      `the udf${site ? ` at ${site}` : ''} was called with plain values, but ${ONLY_IN_QUERIES}`,
    )
  }
  definitions.set(call, definition)
  const refusal = `it is a udf, and ${ONLY_IN_QUERIES}`
  return Object.assign(call, { returns: type, [Symbol.for('shoal.captureRefusal')]: refusal })
}

function checkType(type: string): void {
  try {
    parseDeclaredType('', type)
  } catch (error) {
    if (!hasCode(error, 'PLAN_INVALID')) throw error
    throw sqlInvalid(error.message.replace('column "" cannot have', 'a udf cannot return'))
  }
}
