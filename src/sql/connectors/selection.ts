import { invalid } from '../../rdd/lineage/arguments.ts'
import { Address } from './connection/address.ts'
import { CONNECTOR } from './config.ts'
import type { PostgresReadOptions, PostgresSource } from './options.ts'
import { tableName } from './table-name.ts'

/** The checked arguments of a call that reads. */
export interface Selection {
  address: Address
  /** The database and table, for errors and plans. */
  target: string
  /** An item of FROM. */
  from: string
  isQuery: boolean
  /** A condition, in parentheses. */
  where: string
  columns: readonly string[] | undefined
  types: PostgresReadOptions['types']
  schema: PostgresReadOptions['types']
  connections: number
}

/** @throws PLAN_INVALID */
export function selectionOf(
  method: string,
  url: string,
  source: PostgresSource,
  options: PostgresReadOptions & { schema?: PostgresReadOptions['types'] },
): Selection {
  const { columns, where = 'true', types, schema, connections = CONNECTOR.connections } = options
  const address = new Address(method, url)
  if (columns !== undefined && !isNameList(columns))
    throw invalid(`${method}(): columns is a list of names, as in ['id', 'amount']`)
  if (!isSql(where))
    throw invalid(`${method}(): where is a condition in PostgreSQL's SQL, as in 'amount > 0'`)
  if (types !== undefined && (Object(types) !== types || Array.isArray(types)))
    throw invalid(`${method}(): types gives the SQL type of some columns, as in { rate: 'VARCHAR' }`)
  if (!Number.isInteger(connections) || connections < 1 || connections > CONNECTOR.connectionsMax)
    throw invalid(`${method}(): connections is a whole number from 1 to ${CONNECTOR.connectionsMax}`)
  // The line breaks end a comment in the user's text.
  const given = {
    address,
    where: `(${where}\n)`,
    columns: columns && [...columns],
    types: { ...types },
    schema: schema && { ...schema },
    connections,
  }
  if (typeof source !== 'object' || source === null) {
    const { sql, shown } = tableName(method, address, source)
    return { ...given, target: shown, from: sql, isQuery: false }
  }
  if (!isSql(source.query)) throw invalid(`${method}(): query is the text of a SELECT`)
  const from = `(${source.query.trimEnd().replace(/;$/, '')}\n) AS query`
  return { ...given, target: address.shown, from, isQuery: true }
}

export function isNameList(names: unknown): boolean {
  return Array.isArray(names) && names.length > 0 && names.every(isSql)
}

/** A NUL would end the text in PostgreSQL's protocol. */
function isSql(text: unknown): boolean {
  return typeof text === 'string' && text.trim() !== '' && !text.includes('\0')
}
