import type { TemporalTime, TemporalValue } from '../../../base/values/temporal.ts'
import type { Vector } from '../../duckdb/parameters.ts'

/** The types of the operands and results of column expressions. */

/** What an `Expr<T>` is to the type checker. Comparing this is cheaper than comparing all its methods. */
export interface Typed<out T> {
  /** Carries the type. It does not exist at run time. */
  readonly '~type': T
}

/**
 * Whether every `A` is a `B`. In a generic function, a direct `A extends B ?` gives both of its branches if only some
 * are, and `Fits<A, B> extends true ?` gives one.
 */
export type Fits<A, B> = [A] extends [B] ? true : false

/** A column expression, or a value that is bound to the query. */
export type Operand<T> = T | Typed<T>
export type ValueOf<O> = O extends Typed<infer T> ? T : Returned<O>
/** A constant as a query returns it. */
type Returned<T> = T extends Vector
  ? T[number][]
  : T extends TemporalValue
    ? T extends TemporalTime
      ? Date
      : string
    : T extends readonly TemporalValue[]
      ? Returned<T[number]>[]
      : T
export type Numeric = number | bigint | null
export type Constant =
  | Numeric
  | boolean
  | string
  | Date
  | TemporalValue
  | Uint8Array
  | Vector
  | readonly Constant[]
export type Argument = Constant | Typed<unknown>

/** `R`, which is NULL where `A` or an operand among `B` is. */
export type Strict<R, A, B = never> = R | (null extends A | ValueOf<B> ? null : never)

/** `Widened` turns the literal types of numbers into their base types, and `Base` all literal types. */
export type Widened<T> = T extends number ? number : T extends bigint ? bigint : T
export type Base<T> = T extends string
  ? string
  : T extends boolean
    ? boolean
    : T extends Vector | TemporalValue | readonly TemporalValue[]
      ? Returned<T>
      : Widened<T>

/** The plain numbers or texts that go with `T`. Unlike a conditional type, an index accepts them where `T` is generic. */
type Plain<T> = { number: number | bigint; string: string }[T extends unknown
  ? (number extends T & number ? 'number' : never) | (string extends T & string ? 'string' : never)
  : never]

/** The non-null values that `T` can be compared or combined with. */
type Kind<T> =
  | (T extends null
      ? never
      : T extends Numeric
        ? number | bigint
        : T extends Date
          ? Date | TemporalTime
          : Base<T>)
  | Plain<T>
export type Comparable<T> = Kind<T> | Typed<Kind<T> | null>
export type Alternative<T> = [T] extends [null] ? Argument : Operand<Kind<T> | WithNullParts<T> | null>

/** A list or struct like `T`, whose items or fields may be NULL. */
type WithNullParts<T> = T extends readonly unknown[] | Record<string, unknown>
  ? { [Key in keyof T]: T[Key] | WithNullParts<T[Key]> | null }
  : never

/** The values that `T` can equal. A text outside a union of literals is probably misspelt. */
export type Equal<T> = (T extends string ? T : Kind<T>) | Plain<T>
export type Equatable<T> = Equal<T> | VectorFor<T> | Typed<Kind<T> | null>

/** What a text or list can contain, and the keys and values of a list or map. */
export type Part<T> = T extends readonly (infer Item)[] ? Equatable<Item> : Comparable<T>
export type KeyOf<T> = Operand<NonNullable<T> extends readonly unknown[] ? Numeric : string | null>
export type ItemOf<T> = T extends readonly (infer Item)[] ? Item : T[keyof T]

/** The lists that a list can be combined with. */
export type ListLike<T> = Operand<readonly (Kind<ItemOf<NonNullable<T>>> | null)[] | null> | VectorFor<T>
type VectorFor<T> = T extends readonly Numeric[] ? Vector : never

/** An optional property is NULL where it is missing. */
export type Stored<T> = T extends undefined ? null : T

/** Values from several operands. Bigints among numbers become numbers. */
export type Common<T> = [Extract<T, number>] extends [never] ? Widened<T> : Widened<Exclude<T, bigint>>

/** A bigint if all operands are, and otherwise a number. The `any` of an untyped frame stays. */
export type Arithmetic<A, B, T = A | ValueOf<B>> = unknown extends T ? T : BigintOrNumber<T>
type BigintOrNumber<T> = [T] extends [bigint | null] ? bigint : number

/** `null` unless the divisor is a constant other than zero. */
export type IfZero<O> = 0 extends ValueOf<O> ? null : 0n extends ValueOf<O> ? null : never

/** The first non-null value of some operands, which is NULL only if each of them can be. */
export type Coalesced<All extends readonly unknown[]> =
  | Common<Exclude<ValueOf<All[number]>, null>>
  | (false extends { [At in keyof All]: null extends ValueOf<All[At]> ? true : false }[number] ? never : null)
