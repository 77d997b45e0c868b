import type { Expr } from './columns/expr.ts'
import type { Base, Common, Fits, Stored, Typed, Widened } from './columns/value-types.ts'
import type { JoinType } from './tree/query.ts'

/**
 * How each step of a DataFrame changes the type of its rows.
 *
 * These types begin with `Row extends unknown ?` for the sake of generic functions. Where `Row` is a type parameter, the
 * compiler evaluates such a type for the parameter's constraint. So the function sees the columns that it asks for and
 * those that it adds, and its caller gets the result for the whole row.
 */

/** The rows of a DataFrame whose columns the compiler does not know. They are checked by its first action instead. */
// oxlint-disable-next-line typescript/no-explicit-any -- With unknown, no column of such a frame could be used.
export type UntypedRow = Record<string, any>

/** What the callback of a step gets: an expression for each column. Without a row type, any name compiles. */
export type Columns<Row> = Expressions<Row, Row>

/** `Whole` stays the type parameter where `Row` becomes its constraint, so that any `keyof Whole` is an index. */
type Expressions<Row, Whole> = Row extends unknown
  ? Fits<string, keyof Row> extends true
    ? UntypedRow[string]
    : { readonly [Name in keyof Whole]-?: Expr<Stored<(Row & Record<PropertyKey, unknown>)[Name]>> }
  : never

/** An expression that stands for each of these columns. */
export type ColumnOf<Row, Names> = Row extends unknown
  ? Fits<string, keyof Row> extends true
    ? UntypedRow[string]
    : Expr<Stored<Row[Names & keyof Row]>>
  : never

/** The names of a row's columns. */
export type ColumnName<Row> = keyof Row & string

/** The names that a list certainly has. An element of the type `'a' | 'b'` is only one of the two. */
export type Certain<Names extends readonly unknown[]> = number extends Names['length']
  ? Names[number]
  : { [At in keyof Names]: UnlessUnion<Names[At]> }[number]

type UnlessUnion<Name, All = Name> = Name extends unknown ? ([All] extends [Name] ? Name : never) : never

/** Column expressions by the names that they get. */
export type NamedColumns = Readonly<Record<string, Expr<unknown>>>

/** The values of an expression. The `any` of an untyped frame stays. */
type ValuesOf<Column> = 0 extends 1 & Column ? Column : Column extends Typed<infer T> ? T : never

/** The row that named expressions give. */
export type RowOf<Named> = { -readonly [Name in keyof Named]: ValuesOf<Named[Name]> }

/**
 * One plain object type. Its properties are evaluated at once: left to the last step of a long chain, that would exceed
 * the compiler's depth.
 */
export type Flat<Row> = { [Name in keyof Row]: Row[Name] } extends infer Plain extends object
  ? [Plain[keyof Plain]] extends [unknown]
    ? Plain
    : never
  : never

type Replaced<Row, Added> = Row extends unknown
  ? Fits<string, keyof Row | keyof Added> extends true
    ? UntypedRow
    : Flat<{ [Name in keyof Row as Exclude<Name, keyof Added>]: Row[Name] } & Added>
  : never

/** `Result`. If that still fits `Row`, a generic function may declare it as `Row & Added`. */
type Extending<Result, Row, Added = unknown, Both = Extract<Result, Row & Added>> = Result extends unknown
  ? Row extends unknown
    ? Fits<Result, Row> extends true
      ? Fits<string, keyof Result> extends true
        ? Result
        : Both
      : Result
    : never
  : never

/** `Row` with these columns added or replaced. */
export type With<Row, Added> = Row extends unknown ? Extending<Replaced<Row, Added>, Row, Added> : never

/** `Row` with only these columns. Those that are not among `Sure` are optional. */
export type Only<Row, Names extends keyof Row, Sure = Names> = Row extends unknown
  ? Fits<string, Names> extends true
    ? UntypedRow
    : Fits<Names, Sure> extends true
      ? { [Name in Names]: Row[Name] }
      : Pick<Partial<Row> & Pick<Row, Sure & Names>, Names>
  : never

/** The keys and aggregates of groups. With `Flat`, a function whose keys are generic still sees the aggregates. */
export type Grouped<Row, Keys extends keyof Row, Sure, Aggregates> = Row extends unknown
  ? Replaced<Flat<Only<Row, Keys, Sure>>, Aggregates>
  : never

/** `Row` without these columns. `Extract` lets a generic function declare it with `Omit`. */
export type Without<Row, Names extends PropertyKey> = Row extends unknown
  ? Extract<
      Fits<string, keyof Row> extends true
        ? UntypedRow
        : Flat<{ [Name in keyof Row as Exclude<Name, Names>]: Row[Name] }>,
      Omit<Row, Names>
    >
  : never

/** `Row` with new names for some columns. */
export type Renamed<Row, Names> = Row extends unknown
  ? Fits<string, keyof Row> extends true
    ? UntypedRow
    : Flat<{ [Name in keyof Row as Name extends keyof Names ? Names[Name] & string : Name]: Row[Name] }>
  : never

/** `Row` without NULLs in these columns. */
export type NotNull<Row, Names> = Row extends unknown ? Extending<Present<Row, Names>, Row> : never

type Present<Row, Names> = Row extends unknown
  ? Replaced<Row, { [Name in Names & keyof Row]: NonNullable<Row[Name]> }>
  : never

/** `Row` with these values in place of NULLs. */
export type Filled<Row, Values> = Row extends unknown ? Extending<EachFilled<Row, Values>, Row> : never

type EachFilled<Row, Values> = Row extends unknown
  ? Fits<string, keyof Values> extends true
    ? Row
    : Replaced<Row, { [Name in keyof Values & keyof Row]: FilledValue<NonNullable<Row[Name]>, Values[Name]> }>
  : never

/** A column keeps its type, but a union of literals gains one. An optional value may leave the NULLs. */
type FilledValue<Own, Value> =
  | (Own extends bigint ? FilledBigint<Own, Value> : Own)
  | Stored<[Own] extends [never] ? Widened<Value> : Extract<Value, string | boolean | undefined>>

/** A fraction turns bigints into numbers. Only a literal shows whether it is one. */
type FilledBigint<Own, Value> = Value extends number
  ? number extends Value
    ? Own | number
    : `${Value}` extends `${bigint}`
      ? Own
      : number
  : Own

/** A column has one SQL type. So a result of several kinds, such as `string | number`, has each column's own kind. */
type OwnKind<Value, Own, All, Whole = Value> =
  Value extends Exclude<Base<All>, Base<Own> | null>
    ? [Extract<Whole, Base<NonNullable<Own>>>] extends [never]
      ? Value
      : never
    : Value

/** `Row` after an expression with values of the type `Value` has replaced each of these columns. */
export type Mapped<Row, Names, Sure, Value> = Row extends unknown
  ? Extending<EachReplaced<Row, Names, Sure, Value>, Row>
  : never

type EachReplaced<Row, Names, Sure, Value> = Row extends unknown
  ? Replaced<
      Row,
      {
        [Name in Names & keyof Row]:
          | OwnKind<Value, Row[Name], Row[Names & keyof Row]>
          | KeptBigint<Value, Row[Name], Row[Names & keyof Row]>
          | (Name extends Sure ? never : Row[Name])
      }
    >
  : never

/** Arithmetic on `number | bigint` is typed as a number, but that on a column of bigints may give bigints. */
type KeptBigint<Value, Own, All> = Own extends bigint ? (number extends Value & All ? bigint : never) : never

type Element<List> = 0 extends 1 & List ? List : List extends readonly (infer Item)[] ? Item : never

/** `Row` with the elements of a list in its place. */
export type Exploded<Row, Name, IsOuter> = Row extends unknown
  ? Replaced<Row, { [Key in Name & keyof Row]: Element<Row[Key]> | (true extends IsOuter ? null : never) }>
  : never

type Padded<Row, Type, Padding> = Type extends Padding ? { [Name in keyof Row]: Row[Name] | null } : Row

type KeyValue<Left, Right, Type> = Type extends 'inner'
  ? NonNullable<Left>
  : Type extends 'left'
    ? Left
    : Type extends 'right'
      ? Right
      : Left | Right

/** The keys of a join, which has none if it has a condition. */
export type JoinKeys<On> = Extract<On extends readonly unknown[] ? On[number] : On, string>

/**
 * The rows of a join. A side that may have no match is nullable. With `& {}`, the compiler finds the constraints of both
 * sides at once: one by one, four joins in a generic function would exceed its depth.
 */
export type Joined<Left, Right, Keys extends PropertyKey, Type extends JoinType> = Type extends
  | 'semi'
  | 'anti'
  ? Left
  : (Left extends unknown
      ? Right extends unknown
        ? Extending<Paired<Left, Right, Keys, Type>, Left, Padded<Omit<Right, Keys>, Type, 'left' | 'full'>>
        : never
      : never) & {}

type Paired<Left, Right, Keys extends PropertyKey, Type> = Left extends unknown
  ? Right extends unknown
    ? Fits<string, keyof Left | keyof Right> extends true
      ? UntypedRow
      : Flat<
          { [Key in Keys]: KeyValue<Left[Key & keyof Left], Right[Key & keyof Right], Type> } & Padded<
            Omit<Left, Keys>,
            Type,
            'right' | 'full'
          > &
            Padded<Omit<Right, Keys>, Type, 'left' | 'full'>
        >
    : never
  : never

/** The rows of a union. A column that one side lacks is nullable. */
export type United<A, B> = (A extends unknown
  ? B extends unknown
    ? Extending<Stacked<A, B>, A>
    : never
  : never) & {}

type Stacked<A, B> = A extends unknown
  ? B extends unknown
    ? Fits<string, keyof A | keyof B> extends true
      ? UntypedRow
      : Flat<{
          [Name in keyof A | keyof B]:
            | (Name extends keyof A ? A[Name] : null)
            | (Name extends keyof B ? B[Name] : null)
        }>
    : never
  : never

/** The rows of `describe`. Without names, they have all columns. */
export type Described<Row, Names extends readonly (keyof Row)[], Statistic> = Row extends unknown
  ? Replaced<{ summary: Statistic }, Texts<Names extends [] ? Row : Only<Row, Names[number], Certain<Names>>>>
  : never

type Texts<Row> = { [Name in keyof Row]: string | null }

/** The rows of `unpivot`. */
export type Unpivoted<
  Row,
  Ids extends keyof Row,
  Values,
  Name extends string,
  Value extends string,
> = Row extends unknown
  ? Replaced<Only<Row, Ids>, Record<Name, Values> & Record<Value, Common<Stored<Row[Values & keyof Row]>>>>
  : never

/** The columns of `pivot`. With several aggregates, their names follow the values. */
export type Pivoted<Title extends string, Aggregates> = string extends Title
  ? UntypedRow
  : {
      [
        Name in keyof Aggregates & string as keyof Aggregates extends Name ? Title : `${Title}_${Name}`
      ]: Aggregates[Name]
    }
