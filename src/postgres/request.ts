import type { FixedVersion, MirrorFacts } from '../sql/serving.ts'
import type { Dialect } from './config.ts'

/**
 * What a client's session asks of the peer's child processes, and what they answer. A query process runs queries on the mesh's
 * tables. A catalog process answers those of `pg_catalog` and `information_schema`, with an embedded PostgreSQL.
 */

/** A column of a result. */
export interface Field {
  name: string
  oid: number
  /** The length of a string, the precision and scale of a numeric or the like, or −1. */
  modifier: number
}

export interface Description {
  /** The OID of each parameter. */
  parameters: number[]
  fields: Field[]
}

/** The version at which each table is read, so that the queries of a transaction see the same rows. */
export type TableVersions = [directory: string, version: FixedVersion][]

/** What precedes the rows of a query. */
export interface QueryHead extends Description {
  /** If the request has versions: those, and the ones that the query has added. */
  versions?: TableVersions | undefined
}

export type Format = 'text' | 'binary'

export interface BoundValue {
  format: Format
  bytes: Uint8Array | null
}

export interface CopyOptions {
  format: 'text' | 'csv' | 'binary'
  hasHeader: boolean
  delimiter: string
  nullText: string
  quote: string
  escape: string
  quotesAll: boolean
}

/** A query within a client's text. */
export interface QueryText {
  /** Whether a query process or a catalog process answers it. */
  route: 'mesh' | 'catalog'
  dialect: Dialect
  sql: string
  /** The characters before it, for the positions of errors. */
  offset: number
}

export interface Binding {
  values: BoundValue[]
  /** Of the result: none for text, one for all columns, or one for each. */
  formats: Format[]
}

/** The time zones of Parse and Bind, in which PostgreSQL reads times that have no offset. */
export interface InputZones {
  literals: string
  values: string
}

export interface QueryRequest {
  query: QueryText
  /** The OID of each parameter's type. 0, or a missing entry, asks for inference. */
  parameters: number[]
  timeZone: string
  inputZones: InputZones
  /** Without it, the query is only described. */
  binding: Binding | undefined
  copy: CopyOptions | undefined
  /** Those that a REPEATABLE READ transaction or a cursor has read so far. */
  versions: TableVersions | undefined
  /** The time, by the clock of the mesh's log, as of which a REPEATABLE READ transaction reads the other tables. */
  snapshotMs?: number | undefined
}

/** A stored table or view, as the catalog shows it. */
export interface CatalogTable {
  name: string
  type: 'table' | 'view'
  /** A table that mirrors one of PostgreSQL also has its source's types and key here, but only in PostgreSQL's dialect. */
  columns: ({ name: string; type: string; isRequired: boolean } & MirrorFacts)[]
}

/**
 * An answer is framed like PostgreSQL's messages. It has a head with JSON, and then DataRow or CopyData messages that the
 * peer passes on. An error, also with JSON, may come at any point.
 */
export const ANSWER = { head: 'J', error: 'E' } as const

export function formatAt(formats: readonly Format[], index: number): Format {
  return formats[formats.length === 1 ? 0 : index] ?? 'text'
}

/** The head of each answer has the statements, the tables, or a `QueryHead`. */
export type MeshQuestion =
  | { kind: 'parse'; text: string; dialect: Dialect }
  | { kind: 'tables'; dialect: Dialect }
  /** For a new process. It has no answer. */
  | { kind: 'warm-up' }
  | { kind: 'query'; request: QueryRequest }

export interface CatalogQuestion {
  request: QueryRequest
  tables: CatalogTable[]
  /** The start of the transaction, which `now()` returns. @default it reads the clock */
  startMs?: number | undefined
}
