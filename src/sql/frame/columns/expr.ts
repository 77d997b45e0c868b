import { inspect } from 'node:util'
import type { TemporalTime } from '../../../base/values/temporal.ts'
import { checkArgumentCounts } from '../../../rdd/argument-counts.ts'
import { parseDeclaredType } from '../../../rows/types/declared-types.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { UdfDefinition } from '../../udf/definition.ts'
import { asNested } from '../compiler/conversions.ts'
import type { ExpressionNode } from '../compiler/expression-tree.ts'
import { AGGREGATE_METHODS } from '../methods/aggregates.ts'
import { ARITHMETIC_METHODS } from '../methods/arithmetic.ts'
import { CAST_METHODS, declaredCast } from '../methods/casts.ts'
import { CHOICE_METHODS } from '../methods/choices.ts'
import { CONCATENATION_METHODS } from '../methods/concatenation.ts'
import { CONDITION_METHODS } from '../methods/conditions.ts'
import { JSON_METHODS } from '../methods/json.ts'
import { filterNode, LIST_METHODS, mapNode } from '../methods/lists.ts'
import { MATH_METHODS } from '../methods/mathematics.ts'
import type { Method } from '../methods/method.ts'
import { NESTED_METHODS } from '../methods/nested.ts'
import { callNode, nodeOf, NODES, nodeText } from '../methods/nodes.ts'
import { STATISTIC_METHODS } from '../methods/statistics.ts'
import { TEXT_METHODS } from '../methods/text.ts'
import { TIME_METHODS, type TimeUnit } from '../methods/time.ts'
import { withHints } from '../pyspark-hints.ts'
import type { SqlTypeValue } from '../sql-type.ts'
import { shapeOf } from '../tree/shape.ts'
import { separated, sql, type Term } from '../tree/sql.ts'
import { applyToElement } from './element-callback.ts'
import type { Common, ListLike, ValueOf } from './value-types.ts'
import type { Alternative, Arithmetic, Coalesced, Comparable, Equal, Equatable } from './value-types.ts'
import type { IfZero, ItemOf, KeyOf, Numeric, Operand, Part, Stored, Strict, Typed } from './value-types.ts'
import { SortOrder, windowNode, type WindowOptions } from './windows.ts'

export { nodeOf } from '../methods/nodes.ts'
export { SortOrder, sortKeyOf } from './windows.ts'

type Text = string | null
type Bool = boolean | null
type Time = Date | null
type List = readonly unknown[] | null
type Element<A> = Stored<ItemOf<NonNullable<A>>>
type Num = Operand<Numeric>
type Range = [start: Num, length?: Num]
type Pattern = RegExp | string
type Of<R, A, B = never> = Expr<Strict<R, A, B>>
type Test<A, B = never> = Of<boolean, A, B>
type Computed<A, B = never> = Of<Arithmetic<A, B>, A, B>

/** The options of the methods that parse text. */
export interface ParseOptions<OrNull extends boolean = boolean> {
  /** Gives NULL for a value that cannot be parsed, which otherwise fails the query. @default false */
  orNull?: OrNull
}
type Parsed<R, A, OrNull> = Of<R, A, true extends OrNull ? null : never>

/** The options of `first` and `last`. */
export interface PositionOptions {
  /** Skips the rows whose value is NULL. @default false */
  ignoreNulls?: boolean
}

/** What to write instead of an operator, by the hint of `Symbol.toPrimitive`, which is all that is known of it. */
const ADVICE: Record<string, string> = {
  number: 'a.gt(b), ge, lt or le for >, >=, < or <=, and a.sub(b), mul, div or mod for -, *, / or %',
  default: 'a.add(b) or concat(a, b) for +, and a.eq(b) for ==',
  string: 'concat(a, b) to join texts, or udf() to call JavaScript',
}

/**
 * A column expression whose values have the type `T`. The callbacks of a DataFrame get one for each column. An operand
 * is another expression or a plain value, and a NULL operand gives NULL unless a method says otherwise.
 *
 * @example
 * const sales = mesh.parallelize([{ cents: 250 }, { cents: 40 }]).toDF()
 * await sales.where(e => e.cents.gt(100)).select(e => ({ euros: e.cents.div(100) })).collect() // → [ { euros: 2.5 } ]
 */
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging -- METHODS implements the interface below.
export class Expr<out T> {
  /** Carries the type. It does not exist at run time. */
  declare readonly '~type': T

  /** @internal */
  constructor(node: ExpressionNode) {
    NODES.set(this, node)
  }

  /**
   * Computes this aggregate for each row, over a window of rows. By default, that is all rows.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 5]) as n`).toDF().orderBy('n')
   * const rows = await df.select(e => ({ recent: e.n.sum().over({ orderBy: e.n, range: [-2, 0] }) })).collect()
   * rows.map(row => row.recent) // → [ 1, 3, 5 ]
   */
  over(window: WindowOptions = {}): Expr<T> {
    return new Expr(windowNode(nodeOf(this), window))
  }

  /**
   * Sorts ascending, with NULLs first as in Spark.
   * @example
   * const df = mesh.sql(`select unnest([1, null, 2]) as n`).toDF()
   * await df.orderBy(e => e.n.asc()).first() // → { n: null }
   */
  asc(): SortOrder {
    return new SortOrder({ node: nodeOf(this), direction: 'ASC NULLS FIRST' })
  }

  /**
   * Sorts descending, with NULLs last as in Spark.
   * @example
   * const df = mesh.sql(`select unnest([1, null, 2]) as n`).toDF()
   * await df.orderBy(e => e.n.desc()).first() // → { n: 2 }
   */
  desc(): SortOrder {
    return new SortOrder({ node: nodeOf(this), direction: 'DESC NULLS LAST' })
  }

  /** @internal */
  [Symbol.toPrimitive](hint: string): never {
    throw sqlInvalid(`${nodeText(nodeOf(this))} is a column expression, not a value: write ${ADVICE[hint]}`)
  }

  /** @internal */
  [inspect.custom](): string {
    return `Expr(${nodeText(nodeOf(this))})`
  }
}

// The methods take their type from `this`. With `T` in conditional types, `Expr` would not be covariant.
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging -- METHODS implements them.
export interface Expr<out T> {
  /**
   * Equals. Use `isNull` or `eqNullSafe` to find NULLs.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.eq(2)).collect() // → [ { n: 2 } ]
   */
  eq<A, B extends Equatable<A>>(this: Expr<A>, other: B): Test<A, B>
  /**
   * Does not equal.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.ne(2)).collect() // → [ { n: 1 }, { n: 3 } ]
   */
  ne<A, B extends Equatable<A>>(this: Expr<A>, other: B): Test<A, B>
  /**
   * Is greater than.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.gt(2)).collect() // → [ { n: 3 } ]
   */
  gt<A, B extends Comparable<A>>(this: Expr<A>, other: B): Test<A, B>
  /**
   * Is at least.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.ge(2)).collect() // → [ { n: 2 }, { n: 3 } ]
   */
  ge<A, B extends Comparable<A>>(this: Expr<A>, other: B): Test<A, B>
  /**
   * Is less than.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.lt(2)).collect() // → [ { n: 1 } ]
   */
  lt<A, B extends Comparable<A>>(this: Expr<A>, other: B): Test<A, B>
  /**
   * Is at most.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.le(2)).collect() // → [ { n: 1 }, { n: 2 } ]
   */
  le<A, B extends Comparable<A>>(this: Expr<A>, other: B): Test<A, B>
  /**
   * Equals, where NULL equals NULL and nothing else.
   * @example
   * const df = mesh.sql(`select unnest([1, null]) as n`).toDF()
   * await df.where(e => e.n.eqNullSafe(null)).collect() // → [ { n: null } ]
   */
  eqNullSafe<A>(this: Expr<A>, other: NoInfer<Equatable<A>> | null): Expr<boolean>
  /**
   * Is in a range that includes both ends.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.between(2, 3)).collect() // → [ { n: 2 }, { n: 3 } ]
   */
  between<A, B extends Comparable<A>, C extends Comparable<A>>(this: Expr<A>, low: B, high: C): Test<A, B | C>
  /**
   * Equals one of any number of values.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.isIn([1, 5])).collect() // → [ { n: 1 } ]
   */
  isIn<A>(this: Expr<A>, values: readonly NoInfer<Equal<A>>[]): Test<A>
  /**
   * Is NULL.
   * @example
   * const df = mesh.sql(`select unnest([1, null]) as n`).toDF()
   * await df.where(e => e.n.isNull()).collect() // → [ { n: null } ]
   */
  isNull(): Expr<boolean>
  /**
   * Is not NULL.
   * @example
   * const df = mesh.sql(`select unnest([1, null]) as n`).toDF()
   * await df.where(e => e.n.isNotNull()).collect() // → [ { n: 1 } ]
   */
  isNotNull(): Expr<boolean>
  /**
   * Both hold. False and NULL is false.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.gt(1).and(e.n.lt(3))).collect() // → [ { n: 2 } ]
   */
  and<A extends Bool, B extends Operand<Bool>>(this: Expr<A>, other: B): Test<A, B>
  /**
   * Either holds. True or NULL is true.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.lt(2).or(e.n.gt(2))).collect() // → [ { n: 1 }, { n: 3 } ]
   */
  or<A extends Bool, B extends Operand<Bool>>(this: Expr<A>, other: B): Test<A, B>
  /**
   * Does not hold.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.where(e => e.n.isIn([1, 2]).not()).collect() // → [ { n: 3 } ]
   */
  not<A extends Bool>(this: Expr<A>): Test<A>

  /**
   * Adds. Like all arithmetic, it gives a bigint only if both operands are bigints.
   * @example
   * const df = mesh.sql(`select 7 as n`).toDF()
   * await df.select(e => ({ n: e.n.add(2) })).first() // → { n: 9 }
   */
  add<A extends Numeric, B extends Num>(this: Expr<A>, other: B): Computed<A, B>
  /**
   * Subtracts.
   * @example
   * const df = mesh.sql(`select 7 as n`).toDF()
   * await df.select(e => ({ n: e.n.sub(2) })).first() // → { n: 5 }
   */
  sub<A extends Numeric, B extends Num>(this: Expr<A>, other: B): Computed<A, B>
  /**
   * Multiplies.
   * @example
   * const df = mesh.sql(`select 7 as n`).toDF()
   * await df.select(e => ({ n: e.n.mul(2) })).first() // → { n: 14 }
   */
  mul<A extends Numeric, B extends Num>(this: Expr<A>, other: B): Computed<A, B>
  /**
   * Divides as floating-point numbers. Division by zero gives NULL, as in Spark.
   * @example
   * const df = mesh.sql(`select 7 as n`).toDF()
   * await df.select(e => ({ n: e.n.div(2) })).first() // → { n: 3.5 }
   */
  div<A extends Numeric, B extends Num>(this: Expr<A>, other: B): Of<number, A, B | IfZero<B>>
  /**
   * The remainder, with the sign of this value, or NULL if the divisor is zero.
   * @example
   * const df = mesh.sql(`select -7 as n`).toDF()
   * await df.select(e => ({ n: e.n.mod(2) })).first() // → { n: -1 }
   */
  mod<A extends Numeric, B extends Num>(this: Expr<A>, other: B): Computed<A, B | IfZero<B>>
  /**
   * Changes the sign.
   * @example
   * const df = mesh.sql(`select 7 as n`).toDF()
   * await df.select(e => ({ n: e.n.neg() })).first() // → { n: -7 }
   */
  neg<A extends Numeric>(this: Expr<A>): Computed<A>
  /**
   * The absolute value.
   * @example
   * const df = mesh.sql(`select -7 as n`).toDF()
   * await df.select(e => ({ n: e.n.abs() })).first() // → { n: 7 }
   */
  abs<A extends Numeric>(this: Expr<A>): Computed<A>
  /**
   * Rounds to decimal places, and halves away from zero.
   * @example
   * const df = mesh.sql(`select 1.15::decimal(9, 2) as price`).toDF()
   * await df.select(e => ({ half: e.price.div(2).round(2) })).first() // → { half: 0.58 }
   */
  round<A extends Numeric>(this: Expr<A>, digits?: number): Computed<A>
  /**
   * Rounds down.
   * @example
   * const df = mesh.sql(`select -1.5 as n`).toDF()
   * await df.select(e => ({ n: e.n.floor() })).first() // → { n: -2 }
   */
  floor<A extends Numeric>(this: Expr<A>): Computed<A>
  /**
   * Rounds up.
   * @example
   * const df = mesh.sql(`select 1.5 as n`).toDF()
   * await df.select(e => ({ n: e.n.ceil() })).first() // → { n: 2 }
   */
  ceil<A extends Numeric>(this: Expr<A>): Computed<A>
  /**
   * The square root, or NaN of a negative value.
   * @example
   * const df = mesh.sql(`select 9 as n`).toDF()
   * await df.select(e => ({ n: e.n.sqrt() })).first() // → { n: 3 }
   */
  sqrt<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * Raises to a power, as floating-point numbers.
   * @example
   * const df = mesh.sql(`select 2 as n`).toDF()
   * await df.select(e => ({ n: e.n.pow(10) })).first() // → { n: 1024 }
   */
  pow<A extends Numeric, B extends Num>(this: Expr<A>, exponent: B): Of<number, A, B>
  /**
   * Raises e to this power.
   * @example
   * const df = mesh.sql(`select 0 as n`).toDF()
   * await df.select(e => ({ n: e.n.exp() })).first() // → { n: 1 }
   */
  exp<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * The natural logarithm, or NULL of zero and below.
   * @example
   * const df = mesh.sql(`select 1 as n`).toDF()
   * await df.select(e => ({ n: e.n.log() })).first() // → { n: 0 }
   */
  log<A extends Numeric>(this: Expr<A>): Expr<number | null>
  /**
   * The logarithm to the base 2, or NULL of zero and below.
   * @example
   * const df = mesh.sql(`select 8 as n`).toDF()
   * await df.select(e => ({ n: e.n.log2() })).first() // → { n: 3 }
   */
  log2<A extends Numeric>(this: Expr<A>): Expr<number | null>
  /**
   * The logarithm to the base 10, or NULL of zero and below.
   * @example
   * const df = mesh.sql(`select 100 as n`).toDF()
   * await df.select(e => ({ n: e.n.log10() })).first() // → { n: 2 }
   */
  log10<A extends Numeric>(this: Expr<A>): Expr<number | null>
  /**
   * The natural logarithm of this value plus 1, or NULL of -1 and below.
   * @example
   * const df = mesh.sql(`select 0 as n`).toDF()
   * await df.select(e => ({ n: e.n.log1p() })).first() // → { n: 0 }
   */
  log1p<A extends Numeric>(this: Expr<A>): Expr<number | null>
  /**
   * -1, 0 or 1 for a negative value, zero or a positive one.
   * @example
   * const df = mesh.sql(`select -7 as n`).toDF()
   * await df.select(e => ({ n: e.n.sign() })).first() // → { n: -1 }
   */
  sign<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * The sine of an angle in radians.
   * @example
   * const df = mesh.sql(`select 90 as n`).toDF()
   * await df.select(e => ({ n: e.n.radians().sin() })).first() // → { n: 1 }
   */
  sin<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * The cosine of an angle in radians.
   * @example
   * const df = mesh.sql(`select 0 as n`).toDF()
   * await df.select(e => ({ n: e.n.cos() })).first() // → { n: 1 }
   */
  cos<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * The tangent of an angle in radians.
   * @example
   * const df = mesh.sql(`select 0 as n`).toDF()
   * await df.select(e => ({ n: e.n.tan() })).first() // → { n: 0 }
   */
  tan<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * The arcsine in radians, or NaN outside -1 to 1.
   * @example
   * const df = mesh.sql(`select 1 as n`).toDF()
   * await df.select(e => ({ n: e.n.asin().degrees() })).first() // → { n: 90 }
   */
  asin<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * The arccosine in radians, or NaN outside -1 to 1.
   * @example
   * const df = mesh.sql(`select 1 as n`).toDF()
   * await df.select(e => ({ n: e.n.acos() })).first() // → { n: 0 }
   */
  acos<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * The arctangent in radians.
   * @example
   * const df = mesh.sql(`select 1 as n`).toDF()
   * await df.select(e => ({ n: e.n.atan().degrees() })).first() // → { n: 45 }
   */
  atan<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * The angle in radians of the point whose y is this value.
   * @example
   * const df = mesh.sql(`select -1 as x, 1 as y`).toDF()
   * await df.select(e => ({ angle: e.y.atan2(e.x).degrees() })).first() // → { angle: 135 }
   */
  atan2<A extends Numeric, B extends Num>(this: Expr<A>, x: B): Of<number, A, B>
  /**
   * Converts degrees to radians.
   * @example
   * const df = mesh.sql(`select 180 as n`).toDF()
   * await df.select(e => ({ n: e.n.radians() })).first() // → { n: 3.141592653589793 }
   */
  radians<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * Converts radians to degrees.
   * @example
   * const df = mesh.sql(`select pi() as n`).toDF()
   * await df.select(e => ({ n: e.n.degrees() })).first() // → { n: 180 }
   */
  degrees<A extends Numeric>(this: Expr<A>): Of<number, A>
  /**
   * Is NaN. It is false for NULL.
   * @example
   * const df = mesh.sql(`select -1 as n`).toDF()
   * await df.select(e => ({ failed: e.n.sqrt().isNaN() })).first() // → { failed: true }
   */
  isNaN(this: Expr<Numeric>): Expr<boolean>

  /**
   * In upper case.
   * @example
   * const df = mesh.sql(`select 'Tea' as s`).toDF()
   * await df.select(e => ({ s: e.s.upper() })).first() // → { s: 'TEA' }
   */
  upper<A extends Text>(this: Expr<A>): Of<string, A>
  /**
   * In lower case.
   * @example
   * const df = mesh.sql(`select 'Tea' as s`).toDF()
   * await df.select(e => ({ s: e.s.lower() })).first() // → { s: 'tea' }
   */
  lower<A extends Text>(this: Expr<A>): Of<string, A>
  /**
   * Without spaces at either end.
   * @example
   * const df = mesh.sql(`select ' tea ' as s`).toDF()
   * await df.select(e => ({ s: e.s.trim() })).first() // → { s: 'tea' }
   */
  trim<A extends Text>(this: Expr<A>): Of<string, A>
  /**
   * The number of code points of a text, or of elements of a list.
   * @example
   * const df = mesh.sql(`select 'café' as s`).toDF()
   * await df.select(e => ({ n: e.s.length() })).first() // → { n: 4 }
   */
  length<A extends Text | readonly unknown[]>(this: Expr<A>): Of<number, A>
  /**
   * The part from a position, counted from 1 as in Spark, or from the end if it is negative.
   * @example
   * const df = mesh.sql(`select 'teapot' as s`).toDF()
   * await df.select(e => ({ s: e.s.substring(4, 3) })).first() // → { s: 'pot' }
   */
  substring<A extends Text, B extends Range>(this: Expr<A>, ...range: B): Of<string, A, B[number]>
  /**
   * Pads the start to a length, with spaces by default. Unlike Spark's `lpad`, it never cuts a longer text.
   * @example
   * const df = mesh.sql(`select '42' as s`).toDF()
   * await df.select(e => ({ s: e.s.padStart(5, '0') })).first() // → { s: '00042' }
   */
  padStart<A extends Text | Numeric>(this: Expr<A>, length: number, fill?: string): Of<string, A>
  /**
   * Pads the end to a length, with spaces by default. Unlike Spark's `rpad`, it never cuts a longer text.
   * @example
   * const df = mesh.sql(`select 'tea' as s`).toDF()
   * await df.select(e => ({ s: e.s.padEnd(5, '.') })).first() // → { s: 'tea..' }
   */
  padEnd<A extends Text | Numeric>(this: Expr<A>, length: number, fill?: string): Of<string, A>
  /**
   * The MD5 hash of a text in UTF-8, or of bytes, in hexadecimal digits.
   * @example
   * const df = mesh.sql(`select 'tea' as s`).toDF()
   * await df.select(e => ({ key: e.s.md5().substring(1, 8) })).first() // → { key: '7239ea2b' }
   */
  md5<A extends Text | Uint8Array>(this: Expr<A>): Of<string, A>
  /**
   * The SHA-1 hash, in hexadecimal digits.
   * @example
   * const df = mesh.sql(`select 'tea' as s`).toDF()
   * await df.select(e => ({ key: e.s.sha1().substring(1, 8) })).first() // → { key: '75490f32' }
   */
  sha1<A extends Text | Uint8Array>(this: Expr<A>): Of<string, A>
  /**
   * The SHA-256 hash, in hexadecimal digits.
   * @example
   * const df = mesh.sql(`select 'tea' as s`).toDF()
   * await df.select(e => ({ key: e.s.sha256().substring(1, 8) })).first() // → { key: 'a9f74d1e' }
   */
  sha256<A extends Text | Uint8Array>(this: Expr<A>): Of<string, A>
  /**
   * Begins with a text.
   * @example
   * const df = mesh.sql(`select unnest(['teapot', 'cup']) as s`).toDF()
   * await df.where(e => e.s.startsWith('tea')).collect() // → [ { s: 'teapot' } ]
   */
  startsWith<A extends Text, B extends Operand<Text>>(this: Expr<A>, prefix: B): Test<A, B>
  /**
   * Ends with a text.
   * @example
   * const df = mesh.sql(`select unnest(['teapot', 'cup']) as s`).toDF()
   * await df.where(e => e.s.endsWith('pot')).collect() // → [ { s: 'teapot' } ]
   */
  endsWith<A extends Text, B extends Operand<Text>>(this: Expr<A>, suffix: B): Test<A, B>
  /**
   * A text contains another, or a list an element.
   * @example
   * const df = mesh.sql(`select unnest(['teapot', 'cup']) as s`).toDF()
   * await df.where(e => e.s.contains('ap')).collect() // → [ { s: 'teapot' } ]
   */
  contains<A extends Text | readonly unknown[], B extends Part<A>>(this: Expr<A>, part: B): Test<A, B>
  /**
   * Matches as a whole, where `%` is any text, `_` is any character, and a backslash escapes them.
   * @example
   * const df = mesh.sql(`select unnest(['teapot', 'cup']) as s`).toDF()
   * await df.where(e => e.s.like('t_a%')).collect() // → [ { s: 'teapot' } ]
   */
  like<A extends Text, B extends Operand<Text>>(this: Expr<A>, wildcards: B): Test<A, B>
  /**
   * Contains a match of a regular expression in RE2's syntax, like Spark's `rlike`.
   * @example
   * const df = mesh.sql(`select unnest(['teapot', 'cup']) as s`).toDF()
   * await df.where(e => e.s.matches(/^TEA/i)).collect() // → [ { s: 'teapot' } ]
   */
  matches<A extends Text>(this: Expr<A>, regex: Pattern): Test<A>
  /**
   * A group of the first match of a regular expression, or `''` without a match. The default is group 1 if there is one, and otherwise 0, the whole match.
   * @example
   * const df = mesh.sql(`select 'order 42' as s`).toDF()
   * await df.select(e => ({ id: e.s.extract(/order (\d+)/) })).first() // → { id: '42' }
   */
  extract<A extends Text>(this: Expr<A>, regex: Pattern, group?: number): Of<string, A>
  /**
   * Replaces every occurrence of a text, or every match of a RegExp, for which `$&` is the match, and `$1` or `$<name>` a group.
   * @example
   * const df = mesh.sql(`select 'order 42' as s`).toDF()
   * await df.select(e => ({ s: e.s.replace(/\d+/, '#$&') })).first() // → { s: 'order #42' }
   */
  replace<A extends Text>(this: Expr<A>, search: Pattern, replacement: string): Of<string, A>
  /**
   * Splits at a text, or at the matches of a RegExp. Unlike in Spark, a text is not a pattern.
   * @example
   * const df = mesh.sql(`select 'a.b' as s`).toDF()
   * await df.select(e => ({ parts: e.s.split('.') })).first() // → { parts: [ 'a', 'b' ] }
   */
  split<A extends Text>(this: Expr<A>, separator: Pattern): Of<string[], A>
  /**
   * Parses a DATE in a format of `strptime`, such as `'%d.%m.%Y'`. With `%z`, it is the day in the query's zone.
   * @example
   * const df = mesh.sql(`select '31.01.2024' as s`).toDF()
   * await df.select(e => ({ day: e.s.parseDate('%d.%m.%Y') })).first() // → { day: 2024-01-31T00:00:00.000Z }
   */
  parseDate<A extends Text | Numeric, OrNull extends boolean = false>(
    this: Expr<A>,
    format: string,
    options?: ParseOptions<OrNull>,
  ): Parsed<Date, A, OrNull>
  /**
   * Parses a time in a format of `strptime`. With the offset `%z` it is an instant, and otherwise a wall-clock time.
   * @example
   * const df = mesh.sql(`select '31/01/24 9:30 +0100' as s`).toDF()
   * await df.select(e => ({ at: e.s.parseTimestamp('%d/%m/%y %H:%M %z') })).first() // → { at: 2024-01-31T08:30:00.000Z }
   */
  parseTimestamp<A extends Text | Numeric, OrNull extends boolean = false>(
    this: Expr<A>,
    format: string,
    options?: ParseOptions<OrNull>,
  ): Parsed<Date, A, OrNull>
  /**
   * Parses JSON text as an SQL type, like Spark's `from_json`. Missing keys are NULL, and other keys are ignored.
   * @example
   * const df = mesh.sql(`select '{"id": 7, "vip": true}' as s`).toDF()
   * await df.select(e => ({ user: e.s.parseJson('STRUCT(id INTEGER)') })).first() // → { user: { id: 7 } }
   */
  parseJson<Type extends string>(
    this: Expr<Text>,
    type: Type,
    options?: ParseOptions,
  ): Expr<SqlTypeValue<Type> | null>
  /**
   * The value at a path of JSON text, as text, or NULL. As in Spark's `get_json_object`, a fraction has the digits of a DOUBLE.
   * @example
   * const df = mesh.sql(`select '{"tags": ["new"]}' as s`).toDF()
   * await df.select(e => ({ tag: e.s.jsonValue('$.tags[0]') })).first() // → { tag: 'new' }
   */
  jsonValue(this: Expr<Text>, path: string, options?: ParseOptions): Expr<string | null>

  /**
   * The year. Like all parts of an instant, it is that in the query's time zone.
   * @example
   * const df = mesh.sql(`select date '2024-01-31' as sold`).toDF()
   * await df.select(e => ({ year: e.sold.year() })).first() // → { year: 2024 }
   */
  year<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The month, from 1 to 12.
   * @example
   * const df = mesh.sql(`select date '2024-01-31' as sold`).toDF()
   * await df.select(e => ({ month: e.sold.month() })).first() // → { month: 1 }
   */
  month<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The day of the month, from 1.
   * @example
   * const df = mesh.sql(`select date '2024-01-31' as sold`).toDF()
   * await df.select(e => ({ day: e.sold.day() })).first() // → { day: 31 }
   */
  day<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The hour, from 0 to 23.
   * @example
   * const df = mesh.sql(`select timestamp '2024-01-31 17:45' as sold`).toDF()
   * await df.select(e => ({ hour: e.sold.hour() })).first() // → { hour: 17 }
   */
  hour<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * From 1 for Sunday to 7 for Saturday, as in Spark.
   * @example
   * const df = mesh.sql(`select date '2024-01-31' as sold`).toDF()
   * await df.select(e => ({ weekday: e.sold.dayOfWeek() })).first() // → { weekday: 4 }
   */
  dayOfWeek<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The minute of the hour, from 0 to 59.
   * @example
   * const df = mesh.sql(`select timestamp '2024-01-31 17:45:30.9' as sold`).toDF()
   * await df.select(e => ({ minute: e.sold.minute() })).first() // → { minute: 45 }
   */
  minute<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The whole seconds of the minute, from 0 to 59.
   * @example
   * const df = mesh.sql(`select timestamp '2024-01-31 17:45:30.9' as sold`).toDF()
   * await df.select(e => ({ second: e.sold.second() })).first() // → { second: 30 }
   */
  second<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The quarter of the year, from 1 to 4.
   * @example
   * const df = mesh.sql(`select date '2024-02-10' as sold`).toDF()
   * await df.select(e => ({ quarter: e.sold.quarter() })).first() // → { quarter: 1 }
   */
  quarter<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The day of the year, from 1.
   * @example
   * const df = mesh.sql(`select date '2024-02-10' as sold`).toDF()
   * await df.select(e => ({ day: e.sold.dayOfYear() })).first() // → { day: 41 }
   */
  dayOfYear<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The week by ISO 8601, from 1 to 53. Weeks start on Monday, and the first one has January 4.
   * @example
   * const df = mesh.sql(`select date '2024-02-10' as sold`).toDF()
   * await df.select(e => ({ week: e.sold.weekOfYear() })).first() // → { week: 6 }
   */
  weekOfYear<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The last day of the month, as a DATE.
   * @example
   * const df = mesh.sql(`select date '2024-02-10' as sold`).toDF()
   * await df.select(e => ({ due: e.sold.lastDay() })).first() // → { due: 2024-02-29T00:00:00.000Z }
   */
  lastDay<A extends Time>(this: Expr<A>): Of<Date, A>
  /**
   * The seconds since 1970 in UTC, rounded towards zero. A date or a wall-clock time is taken to be in the query's time zone,
   * as by `cast('TIMESTAMPTZ')`: in an hour that repeats, it is the later instant.
   * @example
   * const df = mesh.sql(`select timestamptz '1970-01-01 00:01:30Z' as sold`).toDF()
   * await df.select(e => ({ seconds: e.sold.unixTimestamp() })).first() // → { seconds: 90 }
   */
  unixTimestamp<A extends Time>(this: Expr<A>): Of<number, A>
  /**
   * The start of the year, month or other unit. Weeks start on Monday. A DATE stays a DATE. When clocks go back, the two
   * equal hours stay apart.
   * @example
   * const df = mesh.sql(`select date '2024-01-31' as sold`).toDF()
   * await df.select(e => ({ month: e.sold.truncate('month') })).first() // → { month: 2024-01-01T00:00:00.000Z }
   */
  truncate<A extends Time>(this: Expr<A>, unit: TimeUnit): Of<Date, A>
  /**
   * Adds a whole number of calendar days.
   * @example
   * const df = mesh.sql(`select date '2024-01-31' as sold`).toDF()
   * await df.select(e => ({ due: e.sold.addDays(14) })).first() // → { due: 2024-02-14T00:00:00.000Z }
   */
  addDays<A extends Time, B extends Num>(this: Expr<A>, days: B): Of<Date, A, B>
  /**
   * Adds a whole number of months. A day that the new month lacks becomes its last.
   * @example
   * const df = mesh.sql(`select date '2024-01-31' as sold`).toDF()
   * await df.select(e => ({ due: e.sold.addMonths(1) })).first() // → { due: 2024-02-29T00:00:00.000Z }
   */
  addMonths<A extends Time, B extends Num>(this: Expr<A>, months: B): Of<Date, A, B>
  /**
   * The calendar days since `start`, like Spark's `datediff`.
   * @example
   * const df = mesh.sql(`select date '2024-01-31' as sold`).toDF()
   * await df.select(e => ({ days: e.sold.diffDays(new Date('2024-01-01')) })).first() // → { days: 30 }
   */
  diffDays<A extends Time, B extends Operand<Time> | TemporalTime>(this: Expr<A>, start: B): Of<number, A, B>
  /**
   * As text in a format of `strftime`, such as `'%Y-%m-%d'`.
   * @example
   * const df = mesh.sql(`select date '2024-01-31' as sold`).toDF()
   * await df.select(e => ({ text: e.sold.format('%d.%m.%Y') })).first() // → { text: '31.01.2024' }
   */
  format<A extends Time>(this: Expr<A>, format: string): Of<string, A>

  /**
   * The first of this and the others that is not NULL.
   * @example
   * const df = mesh.sql(`select null::varchar as nickname, 'Ada' as name`).toDF()
   * await df.select(e => ({ shown: e.nickname.coalesce(e.name) })).first() // → { shown: 'Ada' }
   */
  coalesce<A, const B extends Alternative<A>[]>(this: Expr<A>, ...rest: B): Expr<Coalesced<[Typed<A>, ...B]>>
  /**
   * NULL where this equals the operand.
   * @example
   * const df = mesh.sql(`select 'n/a' as s`).toDF()
   * await df.select(e => ({ s: e.s.nullIf('n/a') })).first() // → { s: null }
   */
  nullIf<A>(this: Expr<A>, other: NoInfer<Equatable<A>>): Expr<A | null>
  /**
   * Converts to an SQL type, or fails the query. Unlike in Spark, a fraction is rounded to the nearest integer.
   * @example
   * const df = mesh.sql(`select '42' as s`).toDF()
   * await df.select(e => ({ id: e.s.cast('BIGINT') })).first() // → { id: 42n }
   */
  cast<A, Type extends string>(this: Expr<A>, type: Type): Of<SqlTypeValue<Type>, A>
  /**
   * Converts to an SQL type, or gives NULL.
   * @example
   * const df = mesh.sql(`select 'many' as s`).toDF()
   * await df.select(e => ({ n: e.s.tryCast('INTEGER') })).first() // → { n: null }
   */
  tryCast<Type extends string>(type: Type): Expr<SqlTypeValue<Type> | null>
  /**
   * A list's element, counted from 0 or from the end as by `Array.at`, or a map's value. NULL if there is none.
   * @example
   * const df = mesh.sql(`select [3, 1, 3] as a`).toDF()
   * await df.select(e => ({ second: e.a.at(1) })).first() // → { second: 1 }
   */
  at<A extends object | null>(this: Expr<A>, key: NoInfer<KeyOf<A>>): Expr<ItemOf<A> | null>
  /**
   * A field of a struct.
   * @example
   * const df = mesh.sql(`select {city: 'Oslo'} as address`).toDF()
   * await df.select(e => ({ city: e.address.field('city') })).first() // → { city: 'Oslo' }
   */
  field<A, K extends keyof NonNullable<A>>(this: Expr<A>, name: K): Of<Stored<NonNullable<A>[K]>, A>

  /**
   * Transforms each element of a list. The callback runs once, gets an expression, and may use other columns.
   * @example
   * const df = mesh.sql(`select [3, 1, 3] as a`).toDF()
   * await df.select(e => ({ a: e.a.map(x => x.mul(2)) })).first() // → { a: [ 6, 2, 6 ] }
   */
  map<A extends List, R>(this: Expr<A>, transform: (element: Expr<Element<A>>) => Typed<R>): Of<R[], A>
  /**
   * The elements of a list for which a condition is true.
   * @example
   * const df = mesh.sql(`select [3, 1, 3] as a`).toDF()
   * await df.select(e => ({ a: e.a.filter(x => x.gt(1)) })).first() // → { a: [ 3, 3 ] }
   */
  filter<A extends List>(this: Expr<A>, condition: (element: Expr<Element<A>>) => Typed<Bool>): Expr<A>
  /**
   * Sorts a list. NULL is the least element, as in Spark's `sort_array`.
   * @example
   * const df = mesh.sql(`select [3, 1, 3] as a`).toDF()
   * await df.select(e => ({ a: e.a.sort() })).first() // → { a: [ 1, 3, 3 ] }
   */
  sort<A extends List>(
    this: Expr<A>,
    options?: {
      /** Puts the greatest element first. @default false */
      descending?: boolean
    },
  ): Expr<A>
  /**
   * The first occurrence of each element of a list.
   * @example
   * const df = mesh.sql(`select [3, 1, 3] as a`).toDF()
   * await df.select(e => ({ a: e.a.distinct() })).first() // → { a: [ 3, 1 ] }
   */
  distinct<A extends List>(this: Expr<A>): Expr<A>
  /**
   * The distinct elements of both lists, in the order of their first occurrence. `concat` keeps duplicates.
   * @example
   * const df = mesh.sql(`select [3, 1, 3] as a, [1, 2] as b`).toDF()
   * await df.select(e => ({ either: e.a.union(e.b) })).first() // → { either: [ 3, 1, 2 ] }
   */
  union<A extends List, B extends ListLike<A>>(
    this: Expr<A>,
    other: B,
  ): Of<Common<Element<A | ValueOf<B>>>[], A, B>
  /**
   * The distinct elements of this list that the other has too.
   * @example
   * const df = mesh.sql(`select [3, 1, 3] as a, [1, 2] as b`).toDF()
   * await df.select(e => ({ both: e.a.intersect(e.b) })).first() // → { both: [ 1 ] }
   */
  intersect<A extends List, B extends ListLike<A>>(this: Expr<A>, other: B): Of<Element<A>[], A, B>
  /**
   * The distinct elements of this list that the other lacks.
   * @example
   * const df = mesh.sql(`select [3, 1, 3] as a, [1, 2] as b`).toDF()
   * await df.select(e => ({ onlyA: e.a.except(e.b) })).first() // → { onlyA: [ 3 ] }
   */
  except<A extends List, B extends ListLike<A>>(this: Expr<A>, other: B): Of<Element<A>[], A, B>
  /**
   * Concatenates a list of lists. It is NULL if any of them is.
   * @example
   * const df = mesh.sql(`select [[1, 2], [3]] as a`).toDF()
   * await df.select(e => ({ a: e.a.flatten() })).first() // → { a: [ 1, 2, 3 ] }
   */
  flatten<A extends readonly List[] | null>(this: Expr<A>): Of<Element<Element<A>>[], A | Element<A>>
  /**
   * Joins the elements of a list as text. It skips NULLs, like Spark's `array_join`.
   * @example
   * const df = mesh.sql(`select [3, 1, 3] as a`).toDF()
   * await df.select(e => ({ text: e.a.join('-') })).first() // → { text: '3-1-3' }
   */
  join<A extends List>(this: Expr<A>, separator: string): Of<string, A>

  /**
   * The sum. Aggregates skip NULLs, and all but counts and lists are NULL without any value.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ total: e.n.sum() })).first() // → { total: 6 }
   */
  sum<A extends Numeric>(this: Expr<A>): Computed<A | null>
  /**
   * The mean.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ mean: e.n.avg() })).first() // → { mean: 2 }
   */
  avg(this: Expr<Numeric>): Expr<number | null>
  /**
   * The same as `avg`.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ mean: e.n.mean() })).first() // → { mean: 2 }
   */
  mean(this: Expr<Numeric>): Expr<number | null>
  /**
   * The least value.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ least: e.n.min() })).first() // → { least: 1 }
   */
  min(): Expr<T | null>
  /**
   * The greatest value.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ greatest: e.n.max() })).first() // → { greatest: 4 }
   */
  max(): Expr<T | null>
  /**
   * The number of values that are not NULL.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ values: e.n.count() })).first() // → { values: 3 }
   */
  count(): Expr<number>
  /**
   * The number of different values that are not NULL.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ values: e.n.countDistinct() })).first() // → { values: 2 }
   */
  countDistinct(): Expr<number>
  /**
   * An estimate of `countDistinct`, usually within a few percent, which shuffles no values.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ values: e.n.approxCountDistinct() })).first() // → { values: 2 }
   */
  approxCountDistinct(): Expr<number>
  /**
   * The number of rows for which this condition is true.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ small: e.n.lt(2).countIf() })).first() // → { small: 2 }
   */
  countIf(this: Expr<Bool>): Expr<number>
  /**
   * The exact median.
   * @example
   * const df = mesh.sql(`select unnest([1, 1, 4, null]) as n`).toDF()
   * await df.agg(e => ({ median: e.n.median() })).first() // → { median: 1 }
   */
  median(this: Expr<Numeric>): Expr<number | null>
  /**
   * The exact quantile for a fraction from 0 to 1, interpolated like Spark's `percentile`.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.agg(e => ({ upper: e.n.quantile(0.75) })).first() // → { upper: 2.5 }
   */
  quantile(this: Expr<Numeric>, fraction: number): Expr<number | null>
  /**
   * The sample standard deviation, which needs two values.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF()
   * await df.agg(e => ({ spread: e.n.stddev() })).first() // → { spread: 1 }
   */
  stddev(this: Expr<Numeric>): Expr<number | null>
  /**
   * The standard deviation of a population.
   * @example
   * const df = mesh.sql(`select unnest([1, 5]) as n`).toDF()
   * await df.agg(e => ({ spread: e.n.stddevPop() })).first() // → { spread: 2 }
   */
  stddevPop(this: Expr<Numeric>): Expr<number | null>
  /**
   * The sample variance, which needs two values.
   * @example
   * const df = mesh.sql(`select unnest([1, 5]) as n`).toDF()
   * await df.agg(e => ({ variance: e.n.variance() })).first() // → { variance: 8 }
   */
  variance(this: Expr<Numeric>): Expr<number | null>
  /**
   * The variance of a population.
   * @example
   * const df = mesh.sql(`select unnest([1, 5]) as n`).toDF()
   * await df.agg(e => ({ variance: e.n.varPop() })).first() // → { variance: 4 }
   */
  varPop(this: Expr<Numeric>): Expr<number | null>
  /**
   * The skewness of a population, as in Spark, or NULL if all values are equal. SQL's `skewness` is that of a sample.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3, 4, 10]) as n`).toDF()
   * await df.agg(e => ({ skew: e.n.skewness().round(2) })).first() // → { skew: 1.14 }
   */
  skewness(this: Expr<Numeric>): Expr<number | null>
  /**
   * The excess kurtosis of a population, as in Spark, or NULL if all values are equal. In SQL it is `kurtosis_pop`.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3, 4, 10]) as n`).toDF()
   * await df.agg(e => ({ tails: e.n.kurtosis().round(2) })).first() // → { tails: -0.21 }
   */
  kurtosis(this: Expr<Numeric>): Expr<number | null>
  /**
   * Pearson's correlation, or NULL if a column is constant. Like the covariances, it skips the rows with a NULL in either.
   * @example
   * const df = mesh.sql(`select unnest([1, 3]) as x, unnest([10, 6]) as y`).toDF()
   * await df.agg(e => ({ r: e.x.corr(e.y) })).first() // → { r: -1 }
   */
  corr(this: Expr<Numeric>, other: Typed<Numeric>): Expr<number | null>
  /**
   * The sample covariance, which needs two rows.
   * @example
   * const df = mesh.sql(`select unnest([1, 3]) as x, unnest([10, 6]) as y`).toDF()
   * await df.agg(e => ({ covariance: e.x.covarSamp(e.y) })).first() // → { covariance: -4 }
   */
  covarSamp(this: Expr<Numeric>, other: Typed<Numeric>): Expr<number | null>
  /**
   * The covariance of a population.
   * @example
   * const df = mesh.sql(`select unnest([1, 3]) as x, unnest([10, 6]) as y`).toDF()
   * await df.agg(e => ({ covariance: e.x.covarPop(e.y) })).first() // → { covariance: -2 }
   */
  covarPop(this: Expr<Numeric>, other: Typed<Numeric>): Expr<number | null>
  /**
   * The least value that this fraction of the values do not exceed. It is exact, and unlike `quantile` does not interpolate.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3, 4]) as n`).toDF()
   * await df.agg(e => ({ middle: e.n.approxPercentile(0.5) })).first() // → { middle: 2 }
   */
  approxPercentile<A extends Numeric | Time>(this: Expr<A>, fraction: number): Expr<A | null>
  /**
   * The most frequent value, or any of several.
   * @example
   * const df = mesh.sql(`select unnest([1, 4, 4]) as n`).toDF()
   * await df.agg(e => ({ usual: e.n.mode() })).first() // → { usual: 4 }
   */
  mode(): Expr<T | null>
  /**
   * The value of the row with the least key, or of any such row. It skips the rows whose key is NULL.
   * @example
   * const df = mesh.sql(`select unnest(['tea', 'cup']) as item, unnest([250, 900]) as cents`).toDF()
   * await df.agg(e => ({ item: e.item.minBy(e.cents) })).first() // → { item: 'tea' }
   */
  minBy(key: Typed<unknown>): Expr<T | null>
  /**
   * The value of the row with the greatest key, or of any such row. It skips the rows whose key is NULL.
   * @example
   * const df = mesh.sql(`select unnest(['tea', 'cup']) as item, unnest([250, 900]) as cents`).toDF()
   * await df.agg(e => ({ item: e.item.maxBy(e.cents) })).first() // → { item: 'cup' }
   */
  maxBy(key: Typed<unknown>): Expr<T | null>
  /**
   * The value of the first row, by default even if it is NULL. Without an earlier `orderBy`, that is any row.
   * @example
   * const df = mesh.sql(`select unnest([2, null, 1]) as n`).toDF().orderBy('n')
   * await df.agg(e => ({ n: e.n.first({ ignoreNulls: true }) })).first() // → { n: 1 }
   */
  first(options?: PositionOptions): Expr<T | null>
  /**
   * The value of the last row, by default even if it is NULL. Without an earlier `orderBy`, that is any row.
   * @example
   * const df = mesh.sql(`select unnest([2, null, 1]) as n`).toDF().orderBy('n')
   * await df.agg(e => ({ n: e.n.last() })).first() // → { n: 2 }
   */
  last(options?: PositionOptions): Expr<T | null>
  /**
   * The values that are not NULL, in the order of an earlier `orderBy`. The list is empty if there are none.
   * To keep several columns together, as for a udf, collect one struct: two lists would misalign at NULLs.
   * @example
   * const df = mesh.sql(`select unnest([2, 1]) as x, unnest([5, null]) as y`).toDF().orderBy('x')
   * await df.agg(e => ({ xs: e.x.collectList(), ys: e.y.collectList() })).first() // → { xs: [ 1, 2 ], ys: [ 5 ] }
   * const { points } = await df.agg(e => ({ points: struct({ x: e.x, y: e.y }).collectList() })).first()
   * points // → [ { x: 1, y: null }, { x: 2, y: 5 } ]
   */
  collectList<A>(this: Expr<A>): Expr<NonNullable<A>[]>
  /**
   * The different values that are not NULL, in any order.
   * @example
   * const df = mesh.sql(`select unnest([2, 1, 2]) as n`).toDF()
   * await df.agg(e => ({ all: e.n.collectSet().sort() })).first() // → { all: [ 1, 2 ] }
   */
  collectSet<A>(this: Expr<A>): Expr<NonNullable<A>[]>

  /**
   * The value some rows earlier in a window, or NULL if there is no such row.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF().orderBy('n')
   * const rows = await df.select(e => ({ previous: e.n.lag().over({ orderBy: e.n }) })).collect()
   * rows.map(row => row.previous) // → [ null, 1, 2 ]
   */
  lag(offset?: number): WindowFunction<T | null>
  /** The same, with a default for the rows that have no such row. */
  lag<A, B extends Alternative<A>>(
    this: Expr<A>,
    offset: number,
    fallback: B,
  ): WindowFunction<Common<A | ValueOf<B>>>
  /**
   * The value some rows later in a window, or NULL if there is no such row.
   * @example
   * const df = mesh.sql(`select unnest([1, 2, 3]) as n`).toDF().orderBy('n')
   * const rows = await df.select(e => ({ next: e.n.lead(1, 0).over({ orderBy: e.n }) })).collect()
   * rows.map(row => row.next) // → [ 2, 3, 0 ]
   */
  lead(offset?: number): WindowFunction<T | null>
  /** The same, with a default for the rows that have no such row. */
  lead<A, B extends Alternative<A>>(
    this: Expr<A>,
    offset: number,
    fallback: B,
  ): WindowFunction<Common<A | ValueOf<B>>>
}

/** A function such as `rank()` or `lag()`, which has values only over a window with an `orderBy`. */
export type WindowFunction<T> = Pick<Expr<T>, 'over'>

/** A method that the interface declares does not compile unless it is here. */
const METHODS: Record<Exclude<keyof Expr<unknown>, symbol | '~type' | 'over' | 'asc' | 'desc'>, Method> = {
  ...CONDITION_METHODS,
  ...ARITHMETIC_METHODS,
  ...MATH_METHODS,
  ...TEXT_METHODS,
  ...TIME_METHODS,
  ...JSON_METHODS,
  ...CAST_METHODS,
  ...CHOICE_METHODS,
  ...NESTED_METHODS,
  ...LIST_METHODS,
  ...CONCATENATION_METHODS,
  ...AGGREGATE_METHODS,
  ...STATISTIC_METHODS,
  map: (name, list, callback) => mapNode(applyToElement(name, list, callback, node => new Expr(node))),
  filter: (name, list, callback) => filterNode(applyToElement(name, list, callback, node => new Expr(node))),
}

withHints('column', Expr.prototype)
for (const [name, method] of Object.entries(METHODS))
  Reflect.set(Expr.prototype, name, function (this: unknown, ...given: unknown[]) {
    return new Expr(method(name, this, ...given))
  })

// The others count their operands.
checkArgumentCounts<Expr<unknown>>(Expr.prototype, {
  0: ['asc', 'desc'],
  1: [
    'approxPercentile',
    'at',
    'cast',
    'field',
    'filter',
    'first',
    'format',
    'join',
    'last',
    'map',
    'matches',
    'over',
    'quantile',
    'round',
    'sort',
    'split',
    'truncate',
    'tryCast',
  ],
  2: [
    'extract',
    'jsonValue',
    'lag',
    'lead',
    'padEnd',
    'padStart',
    'parseDate',
    'parseJson',
    'parseTimestamp',
    'replace',
  ],
})

/** A call of a function from `udf()`. */
export function udfCall(udf: UdfDefinition, operands: readonly unknown[]): Expr<never> {
  const type = parseDeclaredType('', udf.returns)
  const render = (terms: readonly Term[]): Term => ({
    sql: sql`${{ kind: 'udf', udf }}(${separated(terms.map(asNested))})`,
    shape: shapeOf(type),
  })
  const traits = { udf, isCondition: type.kind === 'boolean' }
  return new Expr(callNode(udf.fn.name || 'udf', operands.map(nodeOf), render, traits))
}

/** A column in the type that the option `schema` declares for it. */
export function declaredColumn(column: Expr<unknown>, name: string, type: string): Expr<unknown> {
  return new Expr(declaredCast(column, name, type))
}
