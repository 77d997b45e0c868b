/** The JavaScript types of SQL types, as docs/reference/types.md lists them. They are computed from the type's text. */

/** The JavaScript type of the non-null values of an SQL type, such as `(string | null)[]` for `'VARCHAR[]'`. */
export type SqlTypeValue<Type extends string> = Type extends unknown ? ValueOf<Parsed<Type>> : never

/** The non-null values that an SQL type accepts, such as `number | bigint` for `'BIGINT'`. */
export type SqlTypeInput<Type extends string> = Type extends unknown ? InputOf<Parsed<Type>> : never

type Small = 'TINYINT' | 'SMALLINT' | 'INTEGER'
type Large = 'BIGINT' | 'HUGEINT'
type Time = 'DATE' | 'TIMESTAMP' | `TIMESTAMP${'TZ' | '_NTZ' | '_S' | '_MS' | '_NS' | ' WITH TIME ZONE'}`

/** What each scalar type gives and accepts, by its name in upper case. */
interface Scalars
  extends
    Record<Small | `U${Small}` | 'INT' | 'INT32' | 'FLOAT' | 'REAL' | 'DOUBLE', [number, number | bigint]>,
    Record<Large | `U${Large}` | 'INT64', [bigint, number | bigint]>,
    Record<'VARCHAR' | 'TEXT' | 'STRING' | 'ENUM' | 'TIME' | 'INTERVAL', [string, string]>,
    Record<'BLOB' | 'BYTE_ARRAY', [Uint8Array, Uint8Array]>,
    Record<Time, [Date, Date | string]> {
  BOOLEAN: [boolean, boolean]
  DECIMAL: [number, number | bigint | string]
  UUID: [string, string | Uint8Array]
  JSON: [string, unknown]
}

type ValueOf<Type> = Type extends keyof Scalars
  ? Scalars[Type][0]
  : Type extends { item: infer Item }
    ? (ValueOf<Item> | null)[]
    : Type extends { value: infer Value }
      ? Record<string, ValueOf<Value> | null>
      : Type extends { fields: infer Fields }
        ? { [Name in keyof Fields]: ValueOf<Fields[Name]> | null }
        : unknown

/** Typed arrays are `ArrayLike`. So are strings, which `object` excludes. */
type InputOf<Type> = Type extends keyof Scalars
  ? Scalars[Type][1]
  : Type extends { item: infer Item }
    ? (ArrayLike<NullableInput<Item>> & object) | ReadonlySet<NullableInput<Item>>
    : Type extends { value: infer Value }
      ? Readonly<Record<string, NullableInput<Value>>> | ReadonlyMap<unknown, NullableInput<Value>>
      : Type extends { fields: infer Fields }
        ? { readonly [Name in keyof Fields]?: NullableInput<Fields[Name]> }
        : unknown

type NullableInput<Type> = InputOf<Type> | null | undefined

/** A scalar's name in upper case, or the parts of a list, map or struct. */
type Parsed<Text extends string> =
  Trimmed<Text> extends `${infer Item}[]`
    ? { item: Parsed<Item> }
    : Trimmed<Text> extends `${infer Name}(${infer Inner})`
      ? Parameterized<Uppercase<Trimmed<Name>>, Parts<Inner>>
      : Uppercase<Trimmed<Text>>

type Parameterized<Name, Inner extends string[]> = Name extends 'STRUCT'
  ? { fields: { [Each in Field<Trimmed<Inner[number]>> as Each[0]]: Parsed<Each[1]> } }
  : Name extends 'MAP'
    ? { value: Parsed<Inner[1]> }
    : Name

/** Splits a text at the commas outside quotes and parentheses. */
type Parts<
  Text extends string,
  Open extends string = '',
  Done extends string[] = [],
> = Text extends `${infer Head},${infer Rest}`
  ? IsBalanced<`${Open}${Head}`> extends true
    ? Parts<Rest, '', [...Done, `${Open}${Head}`]>
    : Parts<Rest, `${Open}${Head},`, Done>
  : [...Done, `${Open}${Text}`]

type IsBalanced<Text> = Text extends `${infer Before}"${infer Rest}`
  ? Rest extends `${string}"${infer After}`
    ? IsBalanced<`${Before}${After}`>
    : false
  : Text extends `${string}(${infer Rest}`
    ? Rest extends `${infer Inside})${infer After}`
      ? IsBalanced<`${Inside}${After}`>
      : false
    : true

/** The name and type of a struct's field. */
type Field<Text> = Text extends `"${infer Rest}`
  ? QuotedField<Rest>
  : Text extends `${infer Name} ${infer Type}`
    ? [Name, Type]
    : never

type QuotedField<Text, Name extends string = ''> = Text extends `${infer Head}"${infer Rest}`
  ? Rest extends `"${infer After}`
    ? QuotedField<After, `${Name}${Head}"`>
    : [`${Name}${Head}`, Rest]
  : never

type Trimmed<Text extends string> = Text extends `${' ' | '\n'}${infer Rest}`
  ? Trimmed<Rest>
  : Text extends `${infer Rest}${' ' | '\n'}`
    ? Trimmed<Rest>
    : Text
