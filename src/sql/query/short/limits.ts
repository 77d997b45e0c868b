const KIB = 2 ** 10
const MIB = 2 ** 20

/** What the attempt to run a small query without a job may take. Beyond any of these, a job runs the query. */
export const ATTEMPT = {
  /** Further queries of a process are jobs, so that they use the mesh, and leave libuv's other threads to the program. */
  atOnce: 2,
  /** The stored size of its input, whatever `wholeBytes` says. */
  inputBytes: 16 * MIB,
  /** The memory limit of its DuckDB. */
  memoryBytes: 256 * MIB,
  /** How much the process may grow meanwhile. DuckDB's limit does not cover long values. */
  grownBytes: 384 * MIB,
  resultBytes: 4 * MIB,
  /** The processor time of the whole process. */
  processorMs: 500,
  /** This also ends a wait for a slow or silent peer. */
  elapsedMs: 3_000,
  /** The interval at which processor time and memory are checked. */
  checkMs: 20,
  /** A query that has exceeded a limit goes straight to a job for this long. */
  rememberedMs: 60_000,
} as const

/** The bytes that an attempt may fetch. `worthBytes` take about as long as the job that they save. */
export const FETCHES = {
  /** From a peer on this machine. */
  local: { worthBytes: MIB, bytesMax: ATTEMPT.inputBytes },
  /** Over a link whose speed is not known. It is priced at 100 Mbit/s. */
  remote: { worthBytes: 256 * KIB, bytesMax: MIB },
  /** For this long, the cache of staged files keeps what was fetched. */
  keptMs: 600_000,
} as const
