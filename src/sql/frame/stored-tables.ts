import type { SqlTypeInput, SqlTypeValue } from './sql-type.ts'

/** The SQL types of the columns of stored tables and views. The file that `shoal types` prints fills it. */
export interface StoredTables {}

/**
 * Tells the compiler of `connect({ integers: 'number' })`, for rows whose types come from declared columns. Add
 * `declare module 'shoal' { interface ConnectionDefaults { integers: 'number' } }` to the program.
 */
export interface ConnectionDefaults {}

export type DefaultIntegers = ConnectionDefaults extends { integers: 'number' } ? 'number' : 'bigint'
export type DefaultInteger = DefaultIntegers extends 'number' ? number : bigint

/** A row of a table or view in {@link StoredTables}. `Integer` is `number` for `integers: 'number'`. */
export type StoredRow<Name extends keyof StoredTables, Integer = DefaultInteger> = {
  [Column in keyof StoredTables[Name]]: Read<StoredTables[Name][Column], Integer>
} & {}

/** Refuses `any`, which would match every table. */
export type StoredName<Name> = string extends Name ? never : Name

/** Excludes the options with which rows may differ from a `StoredRow`. */
export type StoredOptions<Integers> = { integers?: Integers } & Partial<Record<RowOption, never>>
type RowOption = 'asText' | 'columns' | 'dates' | 'decimals' | 'version'

type Read<Column, Integer> = Column extends `${infer Type} NOT NULL`
  ? SqlTypeValue<Type, Integer>
  : SqlTypeValue<Column & string, Integer> | null

/** A text column also stores arrays and objects other than dates, as JSON. */
type Written<Column> = Column extends `${infer Type} NOT NULL`
  ? SqlTypeInput<Type> | (Type extends 'VARCHAR' ? object & { getTime?: never } : never)
  : Written<`${Column & string} NOT NULL`> | null | undefined

declare module '../../rdd/dataset/saving/save-check.ts' {
  interface SaveCheck<Rows, Name, Options> {
    // Without declared tables, any string is a name.
    problem: keyof StoredTables extends never ? string : Problem<Rows, Name, Options>
  }
}

/** The options of a save that keeps the table's columns. */
type Appending =
  | { mode: 'append' | 'overwritePartitions' }
  | (({ mode: 'overwrite' } | { overwrite: true }) &
      ({ mergeSchema: true } | { replaceWhere: string } | { partitionOverwriteMode: 'dynamic' }))

type Problem<Rows, Name, Options> = Name extends keyof StoredTables
  ? [Rows, Options] extends [AsyncIterable<infer Row>, Appending]
    ? Misfit<Row, StoredTables[Name], Options, Checked<keyof Row, keyof StoredTables[Name]>>
    : never
  : never

/** Rows without known fields, and fields of unknown type, are left to the check at run time. */
type Checked<Field, Column> = string extends Field ? never : [Field] extends [never] ? never : Field | Column
type FieldOf<Row, Name> = Name extends keyof Row ? (unknown extends Row[Name] ? never : Row[Name]) : null

type Misfit<Row, Columns, Options, Name> = Name extends keyof Columns & string
  ? FieldOf<Row, Name> extends Written<Columns[Name]>
    ? never
    : `the column ${Name} needs a value that fits ${Columns[Name] & string}`
  : true extends Options['mergeSchema' & keyof Options]
    ? never
    : `the table has no column ${Name & string}`
