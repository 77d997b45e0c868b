import type { Flat, UntypedRow, With } from './row-types.ts'
import type { SqlTypeValue } from './sql-type.ts'

/** The rows that have these SQL types. */
export type SchemaRow<Types> = Flat<{
  -readonly [Name in keyof Types]: SqlTypeValue<Types[Name] & string> | null
}>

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
    : T extends readonly (infer Item)[] | ReadonlySet<infer Item> | (ArrayBufferView & ArrayLike<infer Item>)
      ? Value<Item>[]
      : T extends ReadonlyMap<unknown, infer Item>
        ? Record<string, Value<Item>>
        : T extends object
          ? Fields<T>
          : T
