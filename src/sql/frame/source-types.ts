import type { TemporalTime, TemporalValue } from '../../base/values/temporal.ts'
import type { RowOptions } from '../../rdd/plan/fragment.ts'
import type { Flat, UntypedRow, With } from './row-types.ts'
import type { SqlTypeValue } from './sql-type.ts'
import type { DefaultInteger } from './stored-tables.ts'

/** The rows that have these SQL types. */
type SchemaRow<Types> = Flat<{
  -readonly [Name in keyof Types]: SqlTypeValue<Types[Name] & string> | null
}>

/** The values of the options. A type parameter keeps `undefined` only if its option is not given. */
export type Integers = RowOptions['integers']
export type Decimals = RowOptions['decimals']
export type Dates = RowOptions['dates']

/** Converts the columns of a source, so that all later steps have the new types. */
export interface ValueOptions<I = Integers, D = Decimals, T = Dates> {
  /** With `'number'`, BIGINT columns give numbers, and reading a value beyond 2^53 fails. @default 'bigint' */
  integers?: I & string
  /** With `'string'`, DECIMAL columns become text with all digits. @default 'number' */
  decimals?: D & string
  /**
   * With `'string'`, dates and timestamps become text with all digits of their SQL type. `'date'` accepts that a Date
   * drops microseconds, which a Date otherwise carries to a save.
   */
  dates?: T & string
}

/** The JavaScript types that these options choose. */
export interface Conversions<I, D, T> {
  integer: undefined extends I ? DefaultInteger : I extends 'number' ? number : bigint
  decimal: undefined extends D ? number : D extends 'string' ? string : number
  date: undefined extends T ? Date : T extends 'string' ? string : Date
}
export type AnyConversions = Record<'integer' | 'decimal' | 'date', unknown>

/** The rows that have these SQL types, after the conversions. */
export type ConvertedRow<Types, As extends AnyConversions> = Flat<{
  -readonly [Name in keyof Types]: Types[Name] extends `${infer Type} NOT NULL`
    ? Converted<Type, As>
    : Converted<Types[Name] & string, As> | null
}>

type Converted<Type extends string, As extends AnyConversions> = WithDates<
  SqlTypeValue<WithDecimals<Type, As['decimal']>, As['integer']>,
  As['date']
>

type WithDecimals<Type extends string, Decimal> = Decimal extends string
  ? AsText<AsText<Type, 'DECIMAL'>, 'decimal'>
  : Type
type AsText<Type extends string, Name extends string> = Type extends `${infer Before}${Name}(${infer After}`
  ? `${Before}VARCHAR(${AsText<After, Name>}`
  : Type

type WithDates<T, Time> = Time extends string ? DatesAsText<T> : T
type DatesAsText<T> = T extends Date
  ? string
  : T extends Uint8Array
    ? T
    : T extends object
      ? { [Name in keyof T]: DatesAsText<T[Name]> }
      : T

/** The rows that objects become in a DataFrame, where some columns may have declared types. */
export type ObjectRow<Row, Types> = string extends keyof Row
  ? UntypedRow
  : With<Fields<Row>, [Types] extends [never] ? {} : SchemaRow<Types>>

/** An optional field stays optional, because it is no column if no row has it. */
type Fields<Row> = { -readonly [Name in keyof Row]: Value<Row[Name]> }

/** SQL has no undefined, and its maps arrive as objects. */
type Value<T> = T extends undefined
  ? null
  : T extends Date | Uint8Array | string | number | bigint | boolean
    ? T
    : T extends TemporalValue
      ? T extends TemporalTime
        ? Date
        : string
      : T extends
            | readonly (infer Item)[]
            | ReadonlySet<infer Item>
            | (ArrayBufferView & ArrayLike<infer Item>)
        ? Value<Item>[]
        : T extends ReadonlyMap<unknown, infer Item>
          ? Record<string, Value<Item>>
          : T extends object
            ? Fields<T>
            : T
