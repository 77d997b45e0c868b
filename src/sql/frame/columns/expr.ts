import { inspect, types } from 'node:util'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { UdfDefinition } from '../../udf/definition.ts'
import type { CallNode, ExpressionNode } from '../compiler/expression-tree.ts'
import { shapeOf, type Shape } from '../compiler/shape.ts'
import type { SqlTypeValue } from '../sql-type.ts'
import { noteCondition, operatorError } from './guards.ts'
import {
  callNode,
  checkArgument,
  nodeOf,
  NODES,
  nodeText,
  pattern,
  valueNode,
  type Render,
  type WindowRender,
} from './nodes.ts'
import * as sql from './renderers.ts'
import type {
  Alternative,
  Arithmetic,
  Coalesced,
  Comparable,
  Equal,
  Equatable,
  ItemOf,
  KeyOf,
  NullIfZero,
  Numeric,
  Operand,
  Part,
  Stored,
  Strict,
  Typed,
  ValueOf,
} from './value-types.ts'
import { SortOrder, windowNode, type NullOrder, type WindowOptions } from './windows.ts'

export { nodeOf } from './nodes.ts'
export type { Operand } from './value-types.ts'
export { SortOrder, sortKeyOf } from './windows.ts'

type Text = string | null
type Bool = boolean | null
type Time = Date | null
type Test<A, B = never> = Expr<Strict<boolean, A, B>>
type Computed<A> = Expr<Strict<Arithmetic<A>, A>>

const UNITS = ['year', 'quarter', 'month', 'week', 'day', 'hour', 'minute', 'second'] as const
const same = (shape: Shape): Shape => shape

/**
 * A column expression whose values have the type `T`. The callbacks of a DataFrame get one for each column. An operand
 * is another expression or a plain value, and a NULL operand gives NULL unless a method says otherwise.
 */
export class Expr<out T> implements Typed<T> {
  /** Carries the type. It does not exist at run time. */
  declare readonly '~type': T
  readonly #over: WindowRender | undefined

  /** @internal */
  constructor(node: ExpressionNode, over?: WindowRender) {
    NODES.set(this, node)
    this.#over = over
  }

  /** Equals. Use `isNull` or `eqNullSafe` to find NULLs. */
  eq<A, B extends Equatable<A>>(this: Expr<A>, other: B): Test<A, B> {
    return comparison('eq', '($0 = $1)', this, other)
  }

  /** Does not equal. */
  ne<A, B extends Equatable<A>>(this: Expr<A>, other: B): Test<A, B> {
    return comparison('ne', '($0 <> $1)', this, other)
  }

  /** Is greater than. */
  gt<A, B extends Comparable<A>>(this: Expr<A>, other: B): Test<A, B> {
    return comparison('gt', '($0 > $1)', this, other)
  }

  /** Is at least. */
  ge<A, B extends Comparable<A>>(this: Expr<A>, other: B): Test<A, B> {
    return comparison('ge', '($0 >= $1)', this, other)
  }

  /** Is less than. */
  lt<A, B extends Comparable<A>>(this: Expr<A>, other: B): Test<A, B> {
    return comparison('lt', '($0 < $1)', this, other)
  }

  /** Is at most. */
  le<A, B extends Comparable<A>>(this: Expr<A>, other: B): Test<A, B> {
    return comparison('le', '($0 <= $1)', this, other)
  }

  /** Equals, where NULL equals NULL and nothing else. */
  eqNullSafe<A>(this: Expr<A>, other: NoInfer<Equatable<A>> | null): Expr<boolean> {
    return condition('eqNullSafe', '($0 IS NOT DISTINCT FROM $1)', this, other)
  }

  /** Is in a range that includes both ends. */
  between<A, B extends Comparable<A>, C extends Comparable<A>>(
    this: Expr<A>,
    low: B,
    high: C,
  ): Test<A, B | C> {
    return comparison('between', '($0 BETWEEN $1 AND $2)', this, low, high)
  }

  /** Equals one of any number of values. */
  isIn<A>(this: Expr<A>, values: readonly NoInfer<Equal<A>>[]): Test<A> {
    checkArgument(Array.isArray(values), 'isIn', 'an array of values', values)
    refuseNull('isIn', values)
    return condition('isIn', '($0 IN $1)', this, new Expr(valueNode(values)))
  }

  /** Is NULL. */
  isNull(): Expr<boolean> {
    return condition('isNull', '($0 IS NULL)', this)
  }

  /** Is not NULL. */
  isNotNull(): Expr<boolean> {
    return condition('isNotNull', '($0 IS NOT NULL)', this)
  }

  /** Both hold. False and NULL is false. */
  and<A extends Bool, B extends Operand<Bool>>(this: Expr<A>, other: B): Test<A, B> {
    return condition('and', '($0 AND $1)', this, other)
  }

  /** Either holds. True or NULL is true. */
  or<A extends Bool, B extends Operand<Bool>>(this: Expr<A>, other: B): Test<A, B> {
    return condition('or', '($0 OR $1)', this, other)
  }

  /** Does not hold. */
  not<A extends Bool>(this: Expr<A>): Test<A> {
    return condition('not', '(NOT $0)', this)
  }

  /** Adds. Like all arithmetic, it gives a bigint only if both operands are bigints. */
  add<A extends Numeric, B extends Operand<Numeric>>(this: Expr<A>, other: B): Computed<A | ValueOf<B>> {
    return scalar('add', sql.arithmetic('($0 + $1)'), this, other)
  }

  /** Subtracts. */
  sub<A extends Numeric, B extends Operand<Numeric>>(this: Expr<A>, other: B): Computed<A | ValueOf<B>> {
    return scalar('sub', sql.arithmetic('($0 - $1)'), this, other)
  }

  /** Multiplies. */
  mul<A extends Numeric, B extends Operand<Numeric>>(this: Expr<A>, other: B): Computed<A | ValueOf<B>> {
    return scalar('mul', sql.arithmetic('($0 * $1)'), this, other)
  }

  /** Divides as floating-point numbers. Division by zero gives NULL, as in Spark. */
  div<A extends Numeric, B extends Operand<Numeric>>(
    this: Expr<A>,
    other: B,
  ): Expr<Strict<number, A, B> | NullIfZero<B>> {
    return scalar('div', '(CAST($0 AS DOUBLE) / nullif(CAST($1 AS DOUBLE), 0))', this, other)
  }

  /** The remainder, with the sign of this value, or NULL if the divisor is zero. */
  mod<A extends Numeric, B extends Operand<Numeric>>(
    this: Expr<A>,
    other: B,
  ): Computed<A | ValueOf<B> | NullIfZero<B>> {
    return scalar('mod', sql.arithmetic('($0 % nullif($1, 0))'), this, other)
  }

  /** Changes the sign. */
  neg<A extends Numeric>(this: Expr<A>): Computed<A> {
    return scalar('neg', sql.arithmetic('(- $0)'), this)
  }

  /** The absolute value. */
  abs<A extends Numeric>(this: Expr<A>): Computed<A> {
    return scalar('abs', sql.arithmetic('abs($0)'), this)
  }

  /** Rounds to decimal places, and halves away from zero. */
  round<A extends Numeric>(this: Expr<A>, digits = 0): Computed<A> {
    checkArgument(Number.isSafeInteger(digits), 'round', 'an integer', digits)
    return scalar('round', sql.arithmetic(`round($0, ${digits})`), this)
  }

  /** Rounds down. */
  floor<A extends Numeric>(this: Expr<A>): Computed<A> {
    return scalar('floor', sql.toWhole('floor'), this)
  }

  /** Rounds up. */
  ceil<A extends Numeric>(this: Expr<A>): Computed<A> {
    return scalar('ceil', sql.toWhole('ceil'), this)
  }

  /** The square root, or NaN of a negative value. */
  sqrt<A extends Numeric>(this: Expr<A>): Expr<Strict<number, A>> {
    return scalar('sqrt', "(CASE WHEN $0 < 0 THEN CAST('NaN' AS DOUBLE) ELSE sqrt($0) END)", this)
  }

  /** Raises to a power, as floating-point numbers. */
  pow<A extends Numeric, B extends Operand<Numeric>>(this: Expr<A>, exponent: B): Expr<Strict<number, A, B>> {
    return scalar('pow', 'pow($0, $1)', this, exponent)
  }

  /** In upper case. */
  upper<A extends Text>(this: Expr<A>): Expr<Strict<string, A>> {
    return scalar('upper', 'upper($0)', this)
  }

  /** In lower case. */
  lower<A extends Text>(this: Expr<A>): Expr<Strict<string, A>> {
    return scalar('lower', 'lower($0)', this)
  }

  /** Without spaces at either end. */
  trim<A extends Text>(this: Expr<A>): Expr<Strict<string, A>> {
    return scalar('trim', 'trim($0)', this)
  }

  /** The number of code points of a text, or of elements of a list. */
  length<A extends Text | readonly unknown[]>(this: Expr<A>): Expr<Strict<number, A>> {
    return scalar('length', sql.integer('length($0)'), this)
  }

  /** The part from a position, counted from 1 as in Spark, or from the end if it is negative. */
  substring<A extends Text, B extends Operand<Numeric>, C extends Operand<Numeric> = never>(
    this: Expr<A>,
    start: B,
    length?: C,
  ): Expr<Strict<string, A, B | C>> {
    return scalar('substring', sql.substring, this, start, ...(length === undefined ? [] : [length]))
  }

  /** Begins with a text. */
  startsWith<A extends Text, B extends Operand<Text>>(this: Expr<A>, prefix: B): Test<A, B> {
    return condition('startsWith', 'prefix($0, $1)', this, prefix)
  }

  /** Ends with a text. */
  endsWith<A extends Text, B extends Operand<Text>>(this: Expr<A>, suffix: B): Test<A, B> {
    return condition('endsWith', 'suffix($0, $1)', this, suffix)
  }

  /** A text contains another, or a list an element. */
  contains<A extends Text | readonly unknown[], B extends Part<A>>(this: Expr<A>, part: B): Test<A, B> {
    return comparison('contains', 'contains($0, $1)', this, part)
  }

  /** Matches as a whole, where `%` is any text, `_` is any character, and a backslash escapes them. */
  like<A extends Text, B extends Operand<Text>>(this: Expr<A>, wildcards: B): Test<A, B> {
    // DuckDB optimizes only patterns without an ESCAPE clause.
    const escape = typeof wildcards === 'string' && !wildcards.includes('\\') ? '' : " ESCAPE '\\'"
    return condition('like', `($0 LIKE $1${escape})`, this, wildcards)
  }

  /** Contains a match of a regular expression in RE2's syntax, like Spark's `rlike`. */
  matches<A extends Text>(this: Expr<A>, regex: RegExp | string): Test<A> {
    return comparison('matches', 'regexp_matches($0, $1)', this, sql.regexText(regex))
  }

  /** A group of the first match of a regular expression, or `''` without a match. Group 0 is the whole match. */
  extract<A extends Text>(this: Expr<A>, regex: RegExp | string, group = 1): Expr<Strict<string, A>> {
    checkArgument(
      Number.isInteger(group) && group >= 0 && group <= 9,
      'extract',
      'a group from 0 to 9',
      group,
    )
    return scalar('extract', `regexp_extract($0, $1, ${group})`, this, sql.regexText(regex))
  }

  /** Replaces every occurrence of a text, or every match of a RegExp, whose groups are `$1` to `$9`. */
  replace<A extends Text>(
    this: Expr<A>,
    search: RegExp | string,
    replacement: string,
  ): Expr<Strict<string, A>> {
    if (!types.isRegExp(search)) return scalar('replace', 'replace($0, $1, $2)', this, search, replacement)
    const operands = [this, sql.regexText(search), sql.regexReplacement(replacement)]
    return scalar('replace', "regexp_replace($0, $1, $2, 'g')", ...operands)
  }

  /** Splits at a text, or at the matches of a RegExp. Unlike in Spark, a text is not a pattern. */
  split<A extends Text>(this: Expr<A>, separator: RegExp | string): Expr<Strict<string[], A>> {
    const call = types.isRegExp(separator) ? 'string_split_regex($0, $1)' : 'string_split($0, $1)'
    return scalar('split', pattern(call, { item: 'other' }), this, sql.regexText(separator))
  }

  /** The year. Like all parts of an instant, it is that in the query's time zone. */
  year<A extends Time>(this: Expr<A>): Expr<Strict<number, A>> {
    return scalar('year', sql.integer('year($0)'), this)
  }

  /** The month, from 1 to 12. */
  month<A extends Time>(this: Expr<A>): Expr<Strict<number, A>> {
    return scalar('month', sql.integer('month($0)'), this)
  }

  /** The day of the month, from 1. */
  day<A extends Time>(this: Expr<A>): Expr<Strict<number, A>> {
    return scalar('day', sql.integer('day($0)'), this)
  }

  /** The hour, from 0 to 23. */
  hour<A extends Time>(this: Expr<A>): Expr<Strict<number, A>> {
    return scalar('hour', sql.integer('hour($0)'), this)
  }

  /** From 1 for Sunday to 7 for Saturday, as in Spark. */
  dayOfWeek<A extends Time>(this: Expr<A>): Expr<Strict<number, A>> {
    return scalar('dayOfWeek', sql.integer('dayofweek($0) + 1'), this)
  }

  /** The start of the year, month or other unit. Weeks start on Monday. A DATE stays a DATE. */
  truncate<A extends Time>(this: Expr<A>, unit: (typeof UNITS)[number]): Expr<Strict<Date, A>> {
    checkArgument(UNITS.includes(unit), 'truncate', `one of ${UNITS.join(', ')}`, unit)
    return scalar('truncate', sql.keepingDate(`date_trunc('${unit}', $0)`), this)
  }

  /** Adds calendar days. */
  addDays<A extends Time, B extends Operand<Numeric>>(this: Expr<A>, days: B): Expr<Strict<Date, A, B>> {
    return scalar('addDays', sql.keepingDate('($0 + to_days(CAST($1 AS INTEGER)))'), this, days)
  }

  /** Adds months. A day that the new month lacks becomes its last. */
  addMonths<A extends Time, B extends Operand<Numeric>>(this: Expr<A>, months: B): Expr<Strict<Date, A, B>> {
    return scalar('addMonths', sql.keepingDate('($0 + to_months(CAST($1 AS INTEGER)))'), this, months)
  }

  /** The calendar days since `start`, like Spark's `datediff`. */
  diffDays<A extends Time, B extends Operand<Time>>(this: Expr<A>, start: B): Expr<Strict<number, A, B>> {
    return scalar('diffDays', sql.integer('CAST($0 AS DATE) - CAST($1 AS DATE)'), this, start)
  }

  /** As text in a format of `strftime`, such as `'%Y-%m-%d'`. */
  format<A extends Time>(this: Expr<A>, format: string): Expr<Strict<string, A>> {
    checkArgument(
      typeof format === 'string' && format.includes('%'),
      'format',
      "a format such as '%Y-%m-%d'",
      format,
    )
    return scalar('format', x => ({ sql: `strftime(${x.sql}, ${literal(format)})`, shape: 'other' }), this)
  }

  /** The first of this and the others that is not NULL. */
  coalesce<A, B extends Alternative<A>[]>(this: Expr<A>, ...others: B): Expr<Coalesced<[Typed<A>, ...B]>> {
    return scalar('coalesce', sql.oneOf('coalesce'), this, ...others)
  }

  /** NULL where this equals the operand. */
  nullIf<A>(this: Expr<A>, other: NoInfer<Equatable<A>>): Expr<A | null> {
    return scalar('nullIf', pattern('nullif($0, $1)', same), this, other)
  }

  /** Converts to an SQL type, or fails the query. Unlike in Spark, a fraction is rounded to the nearest integer. */
  cast<A, Type extends string>(this: Expr<A>, type: Type): Expr<Strict<SqlTypeValue<Type>, A>> {
    return scalar('cast', sql.casting('cast', type), this)
  }

  /** Converts to an SQL type, or gives NULL. */
  tryCast<Type extends string>(type: Type): Expr<SqlTypeValue<Type> | null> {
    return scalar('tryCast', sql.casting('tryCast', type, 'TRY_CAST'), this)
  }

  /** A list's element, counted from 0 or from the end as by `Array.at`, or a map's value. NULL if there is none. */
  at<A extends object | null>(this: Expr<A>, key: NoInfer<KeyOf<A>>): Expr<ItemOf<A> | null> {
    return scalar('at', sql.element, this, key)
  }

  /** A field of a struct. */
  field<A extends object | null, K extends keyof NonNullable<A> & string>(
    this: Expr<A>,
    name: K,
  ): Expr<Strict<Stored<NonNullable<A>[K]>, A>> {
    return scalar('field', sql.structField(name), this)
  }

  /** The sum. Aggregates skip NULLs, and all but counts and lists are NULL without any value. */
  sum<A extends Numeric>(this: Expr<A>): Computed<A | null> {
    return aggregate(
      'sum',
      sql.summary('sum($0)', shape => (shape === 'bigint' ? shape : 'wide')),
      this,
    )
  }

  /** The mean. */
  avg(this: Expr<Numeric>): Expr<number | null> {
    return aggregate('avg', sql.summary('avg($0)'), this)
  }

  /** The least value. */
  min(): Expr<T | null> {
    return aggregate('min', sql.summary('min($0)', same), this)
  }

  /** The greatest value. */
  max(): Expr<T | null> {
    return aggregate('max', sql.summary('max($0)', same), this)
  }

  /** The number of values that are not NULL. */
  count(): Expr<number> {
    return aggregate('count', sql.summary('count($0)', 'wide'), this)
  }

  /** The number of different values that are not NULL. */
  countDistinct(): Expr<number> {
    return aggregate('countDistinct', sql.summary('count(DISTINCT $0)', 'wide'), this)
  }

  /** The exact median. */
  median(this: Expr<Numeric>): Expr<number | null> {
    return aggregate('median', sql.summary('median(CAST($0 AS DOUBLE))'), this)
  }

  /** The exact quantile for a fraction from 0 to 1, interpolated like Spark's `percentile`. */
  quantile(this: Expr<Numeric>, fraction: number): Expr<number | null> {
    const isValid = typeof fraction === 'number' && fraction >= 0 && fraction <= 1
    checkArgument(isValid, 'quantile', 'a number from 0 to 1', fraction)
    return aggregate('quantile', sql.summary(`quantile_cont(CAST($0 AS DOUBLE), ${fraction})`), this)
  }

  /** The sample standard deviation, which needs two values. */
  stddev(this: Expr<Numeric>): Expr<number | null> {
    return aggregate('stddev', sql.summary('stddev_samp($0)'), this)
  }

  /** The value of the first row, even if it is NULL. Without an earlier `orderBy`, that is any row. */
  first(): Expr<T | null> {
    return aggregate('first', sql.positional('first'), this)
  }

  /** The value of the last row, even if it is NULL. Without an earlier `orderBy`, that is any row. */
  last(): Expr<T | null> {
    return aggregate('last', sql.positional('last'), this)
  }

  /** The values that are not NULL, in the order of an earlier `orderBy`. The list is empty if there are none. */
  collectList<A>(this: Expr<A>): Expr<NonNullable<A>[]> {
    return aggregate('collectList', sql.collecting(false), this)
  }

  /** The different values that are not NULL, in ascending order. */
  collectSet<A>(this: Expr<A>): Expr<NonNullable<A>[]> {
    return aggregate('collectSet', sql.collecting(true), this)
  }

  /** The value some rows earlier in a window, or NULL if there is no such row. */
  lag(offset = 1): WindowFunction<T | null> {
    return new WindowFunction('lag', sql.shifted('lag', offset), this)
  }

  /** The value some rows later in a window, or NULL if there is no such row. */
  lead(offset = 1): WindowFunction<T | null> {
    return new WindowFunction('lead', sql.shifted('lead', offset), this)
  }

  /** Computes this aggregate for each row, over a window of rows. By default, that is all rows. */
  over(window: WindowOptions = {}): Expr<T> {
    const node = nodeOf(this)
    if (node.kind !== 'call' || this.#over === undefined)
      throw sqlInvalid(`over() must directly follow an aggregate such as sum(), not ${nodeText(node)}`)
    return new Expr(windowNode(node, this.#over, window))
  }

  /** Sorts ascending. NULLs come first by default, as in Spark. */
  asc(options?: NullOrder): SortOrder {
    return new SortOrder(nodeOf(this), 'ASC', options?.nulls ?? 'first')
  }

  /** Sorts descending. NULLs come last by default, as in Spark. */
  desc(options?: NullOrder): SortOrder {
    return new SortOrder(nodeOf(this), 'DESC', options?.nulls ?? 'last')
  }

  /** @internal */
  [Symbol.toPrimitive](hint: string): never {
    throw operatorError(nodeOf(this), hint)
  }

  /** @internal */
  [inspect.custom](): string {
    return `Expr(${nodeText(nodeOf(this))})`
  }
}

/** A function such as `rank()` or `lag()`, which has values only over a window. */
export class WindowFunction<out T> {
  readonly #call: CallNode
  readonly #render: WindowRender

  /** @internal */
  constructor(name: string, render: WindowRender, ...operands: unknown[]) {
    this.#call = callNode(name, operands, terms => render(terms, '', ''), 'window')
    this.#render = render
  }

  /** Computes it for each row. The window needs an `orderBy`. */
  over(window: WindowOptions): Expr<T> {
    return new Expr(windowNode(this.#call, this.#render, window))
  }
}

/** A call of a function from `udf()`. */
export function udfCall(definition: UdfDefinition, operands: readonly unknown[]): Expr<never> {
  const render: CallNode['render'] = (terms, context) => ({
    sql: `${context.nameOf(definition)}(${sql.sqlList(terms.map(sql.nested))})`,
    shape: shapeOf(definition.returns),
  })
  return new Expr(callNode(definition.fn.name || 'udf', operands, render))
}

export function scalar(name: string, how: Render | string, ...operands: unknown[]): Expr<never> {
  const render = typeof how === 'string' ? pattern(how) : how
  return new Expr(callNode(name, operands, terms => render(...terms)))
}

export function aggregate(name: string, render: WindowRender, ...operands: unknown[]): Expr<never> {
  const node = callNode(name, operands, (terms, context) => render(terms, '', context.orderBy), 'aggregate')
  return new Expr(node, render)
}

function condition(name: string, text: string, ...operands: unknown[]): Expr<never> {
  const built = scalar(name, text, ...operands)
  noteCondition(nodeOf(built))
  return built
}

function comparison(name: string, text: string, ...operands: unknown[]): Expr<never> {
  refuseNull(name, operands)
  return condition(name, text, ...operands)
}

function refuseNull(name: string, operands: readonly unknown[]): void {
  if (operands.includes(null))
    throw sqlInvalid(`${name}() never matches null: use isNull(), isNotNull() or eqNullSafe()`)
}
