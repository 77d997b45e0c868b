/** Timers and limits of the Jupyter kernel. */
export const NOTEBOOK = {
  /** Maximum size of a message from Jupyter. A larger one closes its connection. */
  requestBytesMax: 16 * 2 ** 20,
  /** Maximum send buffer per connection. Further messages are dropped, as at ZeroMQ's high-water mark. */
  unreadBytesMax: 64 * 2 ** 20,
  /** Maximum queued cells. Further ones are aborted. */
  waitingCellsMax: 10_000,
  /** Cells whose source is retained for history, tracebacks and types. The oldest are evicted. */
  pastCellsMax: 1_000,
  /** How long a busy cell may ignore an interrupt before each escalation. */
  reactMs: 700,
  /** How long jobs and the mesh may take to close. Jupyter sends SIGTERM after 2.5 s. */
  shutdownMs: 2_000,
  /** How long printed text is buffered. Jupyter's server drops output beyond 1,000 messages a second. */
  flushMs: 50,
  /** Maximum text that a cell prints. The rest is only counted. */
  textBytesMax: 2 ** 20,
  /** Maximum values that a cell displays. The rest are only counted. */
  displaysMax: 500,
  /** Maximum total size of a cell's displays, as stored in the notebook file. */
  displayBytesMax: 32 * 2 ** 20,
  /** Rows that a table shows. */
  tableRowsMax: 50,
  /** Columns that a table shows. */
  tableColumnsMax: 20,
  /** Characters that a table shows of one value. */
  tableCharsMax: 200,
  /** Rows of a chart. More are refused. */
  plotRowsMax: 5_000,
  /** Series of a chart. More are refused, because their colours would be indistinguishable. */
  plotSeriesMax: 20,
  /** Boxes of a dataset's DAG. A larger one is not drawn. */
  dagBoxesMax: 150,
  /** How long completion waits for the language server before it falls back to run-time names. */
  typesMs: 1_500,
  /** Idle time after which the language server is stopped, because it uses more memory than the kernel. */
  typesIdleMs: 10 * 60_000,
} as const
