/** Limits and timers of the PostgreSQL listener, for each peer. Its queries also count towards those of SQL over HTTP. */
export const POSTGRES = {
  /** First default port to try. PostgreSQL's own is left free. */
  port: 5433,
  /** Consecutive default ports to try before falling back to an ephemeral one. */
  portTries: 100,
  /** Connections that have logged in. A further one gets SQLSTATE 53300. */
  connectionsMax: 200,
  /** Of these, the connections of one user. */
  userConnectionsMax: 100,
  /** Connections that have not logged in yet. A further one evicts the oldest. */
  pendingConnectionsMax: 200,
  /** How long a login may take. */
  loginMs: 30_000,
  /** Failed logins from one address within a minute. Further ones are refused without a check. */
  failedLoginsMax: 20,
  /** Bytes of a message before the login. */
  loginMessageBytes: 10_000,
  /** Bytes of any later message, such as a query or its parameters. */
  messageBytes: 2 * 2 ** 20,
  /** Statements in one message, and prepared statements of one connection. */
  statementsMax: 1_000,
  /** Open cursors and portals of one connection. */
  portalsMax: 32,
  /** Bytes of the prepared statements and bound parameters of one connection. */
  sessionBytes: 4 * 2 ** 20,
  /** Savepoints of one transaction. */
  savepointsMax: 1_000,
  /** How long after its first query a reader's REPEATABLE READ transaction can start another. */
  readerTransactionMs: 900_000,
  /** Bytes of one row of a result. */
  rowBytes: 64 * 2 ** 20,
  /** Unfetched rows of one cursor that move to a temporary file, so that its query can end. */
  cursorSpoolBytes: 256 * 2 ** 20,
  /** Unfetched rows in temporary files, of all cursors together. */
  spoolBytes: 2 * 2 ** 30,
  /** How long a running query waits for its client to take more rows; then it fails. */
  stalledMs: 120_000,
  /** The interval at which connections are checked for a removed reader, an expiry or a key rotation. */
  recheckMs: 1_000,
  /** Catalog processes. Each serves one reader, or all holders of a token. */
  catalogsMax: 3,
  /** Resident memory of a catalog process or the analyzer. Above it the process is killed. */
  pgliteMemoryBytes: 2 ** 30,
  /** One that has more after a query is replaced, because PGlite never returns memory. */
  pgliteIdleBytesMax: 640 * 2 ** 20,
  /** How long a catalog query may take, with the start of its process. */
  catalogMs: 60_000,
  /** Bytes of the result of a catalog query. */
  catalogResultBytes: 16 * 2 ** 20,
  /** How long an idle catalog process or analyzer waits for the next query. */
  pgliteIdleMs: 600_000,
  /** How long a connection's catalog queries share one list of the tables. */
  tableListMs: 1_000,
  /** How long the analyzer, which translates PostgreSQL's dialect, may take to start. */
  analyzerStartMs: 60_000,
  /** How long it may take for one query; then that query fails, and the next one starts a new analyzer. */
  analysisMs: 10_000,
  /** Characters of the translations that each query process keeps. The least recently used leave first. */
  translationCacheChars: 4 * 2 ** 20,
  /** Distinct tables, views and WITH queries that a query in PostgreSQL's dialect reads. */
  queryTablesMax: 500,
} as const

/** The database of each dialect. Both have the same tables, and any other name means `shoal_pg`. */
export const DATABASES = { shoal: 'shoal', postgres: 'shoal_pg' } as const

export type Dialect = keyof typeof DATABASES

/** That of PGlite, because clients choose their catalog queries by it. */
export const SERVER_VERSION = { text: '19.0', number: '190000' } as const
