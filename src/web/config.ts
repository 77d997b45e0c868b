/** Limits and timers of the HTTP server. */
export const HTTP_SERVER = {
  /** Default listen address. */
  host: '127.0.0.1',
  /** First default port to try. */
  port: 4040,
  /** Consecutive default ports to try before falling back to an ephemeral one. */
  portTries: 100,
  /** Delay before retrying an explicitly requested port that is in use, since its previous owner may be exiting. */
  portRetryMs: 2_000,
  /** Bytes of a request's line and headers; more get status 431. */
  headerBytes: 16 * 1024,
  /** How long a header may take to arrive; then the request gets status 408. */
  headerMs: 30_000,
  /**
   * Idle timeout of an authorized upload; then it gets status 408. A Parquet writer sends nothing until a row group is
   * full.
   */
  bodyIdleMs: 3_600_000,
  /** TCP keep-alive delay, so that the uploads of a vanished machine do not stay open for an hour. */
  probeAfterMs: 120_000,
  /** How long a client may stop reading a response, as while it processes what it has. Then it is disconnected. */
  readerIdleMs: 600_000,
  /** How long an unused connection stays open for the next request. */
  keepAliveMs: 75_000,
  /** How long the unread body of an authorized request is read and discarded; then its connection is closed. */
  discardMs: 30_000,
  /** Pipelined requests per connection; more get status 429. */
  requestsMax: 100,
  /** Connections without an authorized request yet. A further one evicts the oldest. */
  pendingConnectionsMax: 200,
  /** Connections with an authorized request. A further one gets status 503. */
  admittedConnectionsMax: 1_000,
  /** How long after its last response a stopping peer waits for the second request of a WebHDFS transfer. */
  lingerMs: 500,
  /** Grace period for the error responses of requests that a stop has cancelled. */
  closeMs: 1_000,
  /** Lifetime of a login ticket: long enough for a browser to start. */
  ticketMs: 120_000,
  /** How long the result of `/readyz` is cached. */
  readyAgeMs: 500,
} as const

/** Limits of WebHDFS. */
export const WEBHDFS = {
  /** Concurrent reads per peer, each with up to 4 MiB in flight. A further one gets a RetriableException. */
  readsMax: 256,
  /**
   * Concurrent uploads per peer. The limit is separate so that stalled ones, which hold at most 64 KiB each, do not
   * block reads.
   */
  uploadsMax: 256,
  /** Entries per batch of a listing, and per chunk of a streamed one. */
  listedMax: 1_000,
  /** Smallest `blocksize`, as in HDFS: each block costs all peers memory. */
  blockBytesMin: 2 ** 20,
  /** Largest `blocksize`: that of a partition. */
  blockBytesMax: 2 ** 30,
} as const

/** Limits of the web UI's file previews. */
export const PREVIEW = {
  /** How long the preview of a file may take, with its wait for a query process; then it gets status 504. */
  timeoutMs: 60_000,
  /** Files in a directory that is not a Delta table. Each is opened for the schema, so a larger one has no preview. */
  filesMax: 1_000,
  /** Stored bytes of a JSON document, which is read whole. A larger one has no preview. */
  documentBytes: 8 * 2 ** 20,
  /** A larger .json file is treated as a document, not as JSON lines, if its first line is longer than this. */
  firstLineBytes: 2 ** 20,
  /** Bytes of a preview; a larger one gets status 413. */
  responseBytes: 32 * 2 ** 20,
} as const
