import type { DataType, TypedColumn } from '../../../rows/types/data-type.ts'
import type { Database } from '../../duckdb/database.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'

/** The column types that an option of a reader declares. */
export interface DeclaredTypes {
  option: string
  /** In the order of the option. */
  columns: TypedColumn[]
  /** The option is a list with the types of the first columns, so the names in `columns` are positions. */
  isByPosition: boolean
}

/** `schema` is Shoal's own, and the others are synonyms in DuckDB's CSV reader. */
export const TYPE_OPTIONS = ['schema', 'types', 'dtypes', 'column_types']

/** @param given The options of a reader, as SQL. @throws SQL_INVALID */
export async function declaredTypes(
  given: ReadonlyMap<string, string>,
  database: Database,
): Promise<DeclaredTypes | undefined> {
  const [option, second] = TYPE_OPTIONS.filter(name => given.has(name))
  if (option === undefined) return undefined
  if (second !== undefined || (option === 'schema' && given.has('columns')))
    throw sqlInvalid(`${option} and ${second ?? 'columns'} both declare types: pass only one of them`)
  // In the argument of a table function such as repeat(), DuckDB lets types stand without quotes.
  const entries = await database.rows<[form: string, name: string | null, type: string | null]>(
    `SELECT json_type(to_json(declared)), key, value ->> '$' ` +
      `FROM repeat(${given.get(option)}, 1) AS given(declared), json_each(to_json(declared)) ORDER BY id`,
  )
  const isByPosition = entries[0]?.[0] === 'ARRAY'
  const columns = entries.flatMap(([, name, type]) => (name === null || type === null ? [] : { name, type }))
  if (columns.length === 0 || columns.length < entries.length || (isByPosition && option === 'schema'))
    throw sqlInvalid(`${option} gives the types of columns, as in ${option} = {'id': 'BIGINT'}`)
  const types = await describedTypes(
    columns.map(({ type }) => type),
    database,
  )
  return { option, isByPosition, columns: columns.map(({ name }, index) => ({ name, type: types[index]! })) }
}

/** Lets DuckDB resolve the aliases in the names of types. They are user input, so they are passed as literals. */
export async function describedTypes(types: readonly string[], database: Database): Promise<DataType[]> {
  const values = types.map(type => `from_json('null', ${literal(JSON.stringify(type))})`)
  return (await database.describe(`SELECT ${values.join(', ')}`)).map(({ type }) => type)
}
