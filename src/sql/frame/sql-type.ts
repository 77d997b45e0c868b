import type { TemporalTime } from '../../base/values/temporal.ts'

/** The JavaScript type of the non-null values of an SQL type, such as `(string | null)[]` for `'VARCHAR[]'`. */
export type SqlTypeValue<Type extends string, Integer = bigint> = ValueOf<Parsed<Trimmed<Type>>, Integer>

/** The non-null values that an SQL type accepts, such as `number | bigint` for `'BIGINT'`. */
export type SqlTypeInput<Type extends string> = InputOf<Parsed<Trimmed<Type>>>

type Small = `${'' | 'U'}${'TINYINT' | 'SMALLINT' | 'INTEGER'}` | 'INT' | 'INT32'
type Clock = `TIME${'' | 'TZ' | '_NS' | ' WITH TIME ZONE'}` | 'INTERVAL'
type Time = 'DATE' | `TIMESTAMP${'' | 'TZ' | '_NTZ' | '_S' | '_MS' | '_NS' | ' WITH TIME ZONE'}`

/** What each scalar type gives and accepts, by its name in upper case. */
interface Scalars<Integer = bigint>
  extends
    Record<Small | 'FLOAT' | 'REAL' | 'DOUBLE', [number, number | bigint]>,
    Record<`${'' | 'U'}${'BIGINT' | 'HUGEINT'}` | 'INT64' | 'BIGNUM', [Integer, number | bigint]>,
    Record<'VARCHAR' | 'TEXT' | 'STRING' | 'ENUM' | 'BIT' | Clock, [string, string]>,
    Record<'BLOB' | 'BYTE_ARRAY', [Uint8Array, Uint8Array]>,
    Record<Time, [Date, Date | TemporalTime | string]> {
  BOOLEAN: [boolean, boolean]
  DECIMAL: [number, number | bigint | string]
  UUID: [string, string | Uint8Array]
  JSON: [string, unknown]
}

type ValueOf<Type, Integer> = Type extends keyof Scalars
  ? Scalars<Integer>[Type][0]
  : Type extends object
    ? { [Name in keyof Type]: ValueOf<Type[Name], Integer> | null }
    : unknown

/** Typed arrays are `ArrayLike`. So are strings, which `object` excludes. */
type InputOf<Type> = Type extends keyof Scalars
  ? Scalars[Type][1]
  : Type extends (infer Item)[]
    ? (ArrayLike<NullableInput<Item>> & object) | ReadonlySet<NullableInput<Item>>
    : Type extends object
      ? { readonly [Name in keyof Type]?: NullableInput<Type[Name]> } | MapOf<keyof Type, Type[keyof Type]>
      : unknown
type MapOf<Key, Type> = string extends Key ? ReadonlyMap<unknown, NullableInput<Type>> : never
type NullableInput<Type> = InputOf<Type> | null | undefined

/** A scalar's name in upper case. A list becomes an array of its parsed item, and a struct or map an object. */
type Parsed<Text extends string> = Text extends `${infer Item}[]`
  ? Parsed<Item>[]
  : Text extends `${infer Name}(${infer Inner})`
    ? Parameterized<Uppercase<Trimmed<Name>>, Parts<`${Inner},`>>
    : Uppercase<Text>

type Parameterized<Name, Inner extends string[]> = Name extends 'STRUCT'
  ? { [Each in Field<Inner[number]> as Each[0]]: Parsed<Trimmed<Each[1]>> }
  : Name extends 'MAP'
    ? Record<string, Parsed<Inner[1]>>
    : Name

/** The texts before each comma that is outside quotes and parentheses. */
type Parts<Text, Open extends string = '', Done extends string[] = []> = Text extends `${infer A},${infer B}`
  ? IsBalanced<`${Open}${A}`> extends true
    ? Parts<B, '', [...Done, Trimmed<`${Open}${A}`>]>
    : Parts<B, `${Open}${A},`, Done>
  : Done

type IsBalanced<Text> = Text extends `${infer Before}"${string}"${infer After}`
  ? IsBalanced<`${Before}${After}`>
  : Text extends `${infer Before}(${infer Inside})${infer After}`
    ? IsBalanced<`${Before}${Inside}${After}`>
    : Text extends `${string}${'"' | '('}${string}`
      ? false
      : true

/** The name and type of a struct's field. A quote in a quoted name is doubled. */
type Field<Text, Start extends string = ''> = Text extends `"${infer Name}"${infer Rest}`
  ? Rest extends `"${string}`
    ? Field<Rest, `${Start}${Name}"`>
    : [`${Start}${Name}`, Rest]
  : Text extends `${infer Name} ${infer Type}`
    ? [Name, Type]
    : never

type Trimmed<Text extends string> = Text extends `${' ' | '\n'}${infer Rest}`
  ? Trimmed<Rest>
  : TrimmedEnd<Text>
type TrimmedEnd<Text extends string> = Text extends `${infer Rest}${' ' | '\n'}` ? TrimmedEnd<Rest> : Text
