/** Limits and timers of the HTTP door: unit, reason, what happens at the bound. */

export const HTTP_SERVER = {
  /** Where a peer serves HTTP unless told otherwise: on loopback… */
  host: '127.0.0.1',
  /** …at the first free port from this one on… */
  port: 4040,
  /** …of so many; after them at any free one. */
  portTries: 100,
  /** Pause before a port is tried again that was asked for and is taken: its last holder may be about to end. */
  portRetryMs: 2_000,
  /** Bytes of a request's line and headers; more get status 431. */
  headerBytes: 16 * 1024,
  /** How long a header may take to arrive; then the request gets status 408. */
  headerMs: 30_000,
  /** How long an admitted upload may send nothing, as a Parquet writer does until a row group is full. Then it gets status 408. */
  bodyIdleMs: 3_600_000,
  /** Silence after which TCP probes a connection, so that a vanished machine does not hold its uploads for an hour. */
  probeAfterMs: 120_000,
  /** How long a reader may take nothing of an answer, as a program does that works on what it has. Then it is cut off. */
  readerIdleMs: 600_000,
  /** How long an unused connection stays open for the next request. */
  keepAliveMs: 75_000,
  /** How long the rest of an admitted visitor's unwanted body is read and thrown away; then its connection is cut. */
  discardMs: 30_000,
  /** Requests of one connection that wait for their answers; more get status 429. */
  requestsMax: 100,
  /** Connections of which no request was admitted yet. Another one closes the oldest of them. */
  pendingConnectionsMax: 200,
  /** Connections of admitted visitors. Another one gets status 503. */
  admittedConnectionsMax: 1_000,
  /** How long open answers may go on when the peer stops. */
  closeMs: 1_000,
  /** How long a ticket opens a door: until a browser has started. */
  ticketMs: 120_000,
  /** Answers to `/readyz` are this old at most, however often it is asked. */
  readyAgeMs: 500,
} as const

export const WEBHDFS = {
  /** Files that one peer sends at a time, each with up to 4 MiB under way. Another one gets a RetriableException. */
  readsMax: 256,
  /** The same for uploads. They count apart, so that paused ones do not keep readers out; these hold at most 64 KiB each. */
  uploadsMax: 256,
  /** Entries in one batch of a listing, and in one piece of a whole one. */
  listedMax: 1_000,
  /** Smallest `blocksize`, as in HDFS: each block costs all peers memory. */
  blockBytesMin: 2 ** 20,
  /** Largest `blocksize`: that of a partition. */
  blockBytesMax: 2 ** 30,
} as const

export const PREVIEW = {
  /** How long the preview of a file may take, with its wait for a query process; then it gets status 504. */
  timeoutMs: 60_000,
  /** Files of a directory that is no Delta table. Each is opened for the schema, so a larger one has no preview. */
  filesMax: 1_000,
  /** Stored bytes of a JSON document, which is read whole. A larger one has no preview. */
  documentBytes: 8 * 2 ** 20,
  /** A larger .json file is taken for a document, not for JSON lines, if its first line has more bytes. */
  firstLineBytes: 2 ** 20,
  /** Bytes of a preview; a larger one gets status 413. */
  responseBytes: 32 * 2 ** 20,
} as const

export const SQL_API = {
  /** Bytes of the body of a request; more get status 413. */
  bodyBytes: 4 * 2 ** 20,
  /** How long that body may take to arrive once the query has a slot; then the request gets status 408. */
  uploadMs: 60_000,
  /** Queries that one peer runs at a time, each in a process of its own. */
  runningMax: 4,
  /** Queries that wait for a slot. Another one gets status 429. */
  waitingMax: 60,
  /** How long a query waits for a slot; then it gets status 429. */
  waitMs: 60_000,
  /** Resident memory of a query process. Above it the process is killed, and the request gets status 422. */
  memoryBytes: 2 ** 30,
  /** How long a query process has to cancel its jobs and disconnect; then it is killed. */
  cancelMs: 3_000,
  /** How long an idle query process waits for the next query. */
  idleMs: 300_000,
  /** A query process with more resident memory after its query is not reused. */
  idleBytesMax: 400 * 2 ** 20,
  /** The start of a result that is held back. A query that fails within it gets an error status. */
  heldBytes: 256 * 1024,
  /** Bytes of a result that a query process sends before it waits for the peer to take them. */
  pieceBytes: 256 * 1024,
  /** Size of the response of `POST /api/v1/tables`; a larger one gets status 413. */
  tableListBytes: 16 * 2 ** 20,
  /** Warnings of one request; further ones are dropped. */
  warningsMax: 20,
  /** Size of the header `Shoal-Warnings`. Proxies often allow only 4 KiB for all headers. */
  warningHeaderBytes: 3 * 1024,
} as const
