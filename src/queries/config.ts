/** Limits of SQL over HTTP and PostgreSQL's protocol, for each peer. */
export const SQL_API = {
  /** Bytes of the body of a request; more get status 413. */
  bodyBytes: 4 * 2 ** 20,
  /** How long that body may take to arrive, not counting the wait for a slot; then the request gets status 408. */
  uploadMs: 60_000,
  /** Queries that one peer runs at a time, each in a process of its own. The last free slot is not for a reader that has one. */
  runningMax: 4,
  /** Queries of one reader, or of all holders of a token, that wait for a slot. Another one gets status 429. */
  waitingMax: 60,
  /** Queries of all users together that wait for a slot. */
  allWaitingMax: 180,
  /** How long a query waits for a slot; then it gets status 429. */
  waitMs: 60_000,
  /** Resident memory of a query process. Above it the process is killed, and the request gets status 422. */
  memoryBytes: 2 ** 30,
  /** How long a query process has to cancel its jobs; then it is killed. */
  cancelMs: 3_000,
  /** How long an idle query process waits for the next query. The last one of a PostgreSQL listener stays. */
  idleMs: 300_000,
  /** How long a process that is started ahead of its first query may take to get ready. */
  warmUpMs: 60_000,
  /** A query process with more resident memory after its query is not reused. */
  idleBytesMax: 400 * 2 ** 20,
  /**
   * Bytes of a result that are buffered before the response starts. A query that fails within them gets an error
   * status.
   */
  heldBytes: 256 * 1024,
  /** Bytes of a result that a query process sends before it waits for the peer to take them. */
  pieceBytes: 256 * 1024,
  /** Bytes of a result that its tasks write ahead of the client, in equal shares. A task with more waits for the client. */
  unfetchedBytes: 512 * 2 ** 20,
  /** Size of the result cache. The least recently used results leave first. */
  cacheBytes: 32 * 2 ** 20,
  /** A larger result is neither cached nor shared. */
  cachedResultBytes: 2 * 2 ** 20,
  /** An HTTP request with a larger body, or without `Content-Length`, bypasses the cache. */
  cachedBodyBytes: 64 * 1024,
  /** Requests that wait for the result of one run. Another one starts a new run. */
  sharingMax: 200,
  /** How long the peer may take to catch up with the leader; then the request bypasses the cache. */
  validationMs: 2_000,
  /** Size of the response of `POST /api/v1/tables`; a larger one gets status 413. */
  tableListBytes: 16 * 2 ** 20,
  /** Warnings of one request; further ones are dropped. */
  warningsMax: 20,
  /** Size of the header `Shoal-Warnings`. Proxies often allow only 4 KiB for all headers. */
  warningHeaderBytes: 3 * 1024,
} as const
