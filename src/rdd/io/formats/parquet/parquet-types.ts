import { inspect } from 'node:util'
import { ShoalError } from '../../../../base/errors.ts'

/** The types that `columns` can name, each with its name in SQL. */
export const SQL_NAMES = {
  BOOLEAN: 'BOOLEAN',
  INT32: 'INTEGER',
  INT64: 'BIGINT',
  FLOAT: 'FLOAT',
  DOUBLE: 'DOUBLE',
  BYTE_ARRAY: 'BLOB',
  STRING: 'VARCHAR',
  JSON: 'JSON',
  TIMESTAMP: 'TIMESTAMP',
  UUID: 'UUID',
} as const

export type ScalarType = keyof typeof SQL_NAMES

/** Lists and structs are spelled as in DuckDB: `FLOAT[]`, `STRUCT(a INT32, b STRING[])`. */
export type ParquetType = ScalarType | `${ScalarType}[]${string}` | `STRUCT(${string})${string}`

export type ColumnType =
  | { kind: 'scalar'; name: ScalarType }
  | { kind: 'list'; item: ColumnType }
  | { kind: 'struct'; fields: ReadonlyMap<string, ColumnType> }

/** By both names, so that a type can be copied from DuckDB's DESCRIBE. */
const SCALARS = new Map(
  Object.keys(SQL_NAMES)
    .filter((name): name is ScalarType => name in SQL_NAMES)
    .flatMap(name => [name, SQL_NAMES[name]].map((spelling): [string, ScalarType] => [spelling, name])),
)

/** @throws PLAN_INVALID, which names the column */
export function parseColumnType(column: string, text: string): ColumnType {
  const refused = (what: string): ShoalError => {
    const reason = `column "${column}" cannot have the type ${inspect(text)}: ${what}`
    return new ShoalError('PLAN_INVALID', { reason }, reason)
  }
  const tokens: string[] =
    typeof text === 'string' ? (text.match(/"(?:[^"]|"")+"|[\p{L}\p{N}_]+|\S/gu) ?? []) : []
  const take = (token: string): boolean => tokens[0]?.toUpperCase() === token && tokens.shift() !== undefined
  const expected = (what: string): ShoalError =>
    refused(`expected ${what} ${tokens.length === 0 ? 'at the end' : `before ${tokens[0]}`}`)

  function struct(): ColumnType {
    if (!take('(')) throw expected('(')
    const fields = new Map<string, ColumnType>()
    const folded = new Set<string>()
    do {
      const [token = ''] = tokens
      if (!/^(?:".|[\p{L}_])/su.test(token)) throw expected('the name of a field')
      tokens.shift()
      const name = token.startsWith('"') ? token.slice(1, -1).replaceAll('""', '"') : token
      if (folded.has(name.toLowerCase())) throw refused(`it has the field ${name} twice`)
      folded.add(name.toLowerCase())
      fields.set(name, type())
    } while (take(','))
    if (!take(')')) throw expected('a comma or )')
    return { kind: 'struct', fields }
  }

  function scalar(): ColumnType {
    const name = SCALARS.get(tokens[0]?.toUpperCase() ?? '')
    if (name === undefined) throw expected(`one of ${Object.keys(SQL_NAMES).join(', ')} or STRUCT(…)`)
    tokens.shift()
    return { kind: 'scalar', name }
  }

  function type(): ColumnType {
    let parsed = take('STRUCT') ? struct() : scalar()
    while (take('[')) {
      if (!take(']')) throw refused('a list is written as in FLOAT[], without a length')
      parsed = { kind: 'list', item: parsed }
    }
    return parsed
  }

  const parsed = type()
  if (tokens.length > 0) throw expected('the end')
  return parsed
}

/** A copy of the option `columns`, checked before any task runs. @throws PLAN_INVALID */
export function checkedColumns(columns: Readonly<Record<string, ParquetType>>): Record<string, ParquetType> {
  for (const [column, text] of Object.entries(columns)) parseColumnType(column, text)
  return { ...columns }
}
