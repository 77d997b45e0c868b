/** Timers and limits of the Jupyter kernel. */
export const NOTEBOOK = {
  /** Of a message from Jupyter. A longer one closes its connection. */
  requestBytesMax: 16 * 2 ** 20,
  /** What a reader may leave unread. Beyond it the reader loses messages, as at ZeroMQ's high-water mark. */
  unreadBytesMax: 64 * 2 ** 20,
  /** Cells that may wait for their turn. One more is aborted. */
  waitingCellsMax: 10_000,
  /** Cells whose text is kept for history, tracebacks and types. The oldest are forgotten. */
  pastCellsMax: 1_000,
  /** How long a cell may keep the kernel from reacting to an interrupt, before each harder way is taken. */
  reactMs: 700,
  /** How long jobs and the mesh may take to close. Jupyter sends SIGTERM after 2.5 s. */
  shutdownMs: 2_000,
  /** How long text is gathered. Jupyter's server drops output beyond 1,000 messages a second. */
  flushMs: 50,
  /** Text that a cell prints. The rest is counted. */
  textBytesMax: 2 ** 20,
  /** Values that a cell displays. The rest is counted. */
  displaysMax: 500,
  /** All that a cell displays, as it stands in the notebook's file. */
  displayBytesMax: 32 * 2 ** 20,
  /** Rows that a table shows. */
  tableRowsMax: 50,
  /** Columns that a table shows. */
  tableColumnsMax: 20,
  /** Characters that a table shows of one value. */
  tableCharsMax: 200,
  /** Rows of a chart. More are refused. */
  plotRowsMax: 5_000,
  /** Colours of a chart. More are refused, for nobody could tell them apart. */
  plotSeriesMax: 20,
  /** Boxes of a dataset's DAG. A larger one is not drawn. */
  dagBoxesMax: 150,
  /** How long completion waits for types. Then names answer. */
  typesMs: 1_500,
  /** The language server is stopped after so long without a question, for it is larger than the kernel. */
  typesIdleMs: 10 * 60_000,
} as const
