import { messageOf } from './caught-value.ts'
import { truncate } from './printable.ts'
import { decodeThrown } from './values/thrown-value.ts'

/**
 * The details of each error code. Every error that crosses a process or API boundary has both. Branch on `code`, never
 * on the message. Codes are part of the wire protocol: add, do not rename.
 */
export interface ErrorDetails {
  // Admission and connections
  NOT_ADMITTED: { peer?: string; reason: string }
  INVITATION_REFUSED: { reason: 'unknown' | 'used' | 'expired' | 'limited' | 'unavailable' }
  MESH_MISMATCH: { mine: string; theirs: string }
  PEER_AMNESIA: { peer: string }
  IDENTITY_TAKEN: { peer: string; address: string }
  UNREACHABLE: { peer: string; addresses?: string[]; reason?: string }
  CONNECTION_LOST: { peer: string }
  // Requests
  BAD_MESSAGE: { type: string; reason: string }
  UNKNOWN_MESSAGE: { type: string }
  TOO_LARGE: { what: string; bytes: number; limitBytes: number }
  BUSY: { what: string; limit: number }
  TIMEOUT: { what: string; timeoutMs: number }
  CANCELLED: { what: string }
  // Leadership
  NO_QUORUM: { lastLeader?: string; term: number; voters: string[] }
  NOT_LEADER: { leader?: string; term: number }
  STALE_LEADER: { term: number; seen: number }
  STALE_EPOCH: { slot: number; epoch: number; seen: number }
  UNKNOWN_OUTCOME: { what: string }
  // Starting a peer
  DATA_DIR_LOCKED: { directory: string; pid: number }
  DATA_DIR_INVALID: { directory: string; reason: string }
  DATA_DIR_LOST: { directory: string; reason: string }
  PORT_TAKEN: { address: string }
  LOG_CORRUPT: { file: string; offset: number; reason: string }
  /** `takers`: the number of peers left to store data, if the drain is refused because they are too few. */
  DRAIN_REFUSED: { peer: string; reason: string; takers?: number }
  ROTATION_FAILED: { reason: string; peers: string[] }
  NOT_A_MESH: { directory: string }
  CONFIG_INVALID: { option: string; reason: string }
  NODE_TOO_OLD: { version: string; needed: string }
  PLATFORM_UNSUPPORTED: { platform: string }
  /** Versions of messages and log entries. */
  TOO_OLD: { what: string; version: number; needed: number }
  // Files
  /** `replaced`: the path exists, but holds another version of the file than the requested one. */
  NOT_FOUND: { path: string; replaced?: boolean }
  ALREADY_EXISTS: { path: string }
  NOT_A_DIRECTORY: { path: string }
  IS_A_DIRECTORY: { path: string }
  DIRECTORY_NOT_EMPTY: { path: string }
  INVALID_PATH: { path: string; reason: string }
  LEASE_LOST: { path: string }
  WRITE_CONFLICT: { path: string; expiresAtMs: number }
  QUOTA_EXCEEDED: { path: string; what: 'names' | 'bytes'; limit: number; used: number }
  READ_ONLY: { path: string }
  ACCESS_DENIED: { reason: string }
  HAS_SNAPSHOTS: { path: string; snapshots: string[] }
  DISK_FULL: { peer: string; freeBytes: number }
  DISK_FAILED: { peer: string; operation: string; reason: string }
  UNDER_REPLICATED: { path: string; acks: number; wanted: number }
  BLOCK_UNAVAILABLE: { path: string; block: number; tried: string[] }
  CORRUPT_REPLICA: { block: string; peer: string }
  TOO_MANY_DELETIONS: { files: number; limit: number }
  LOCAL_FILE: { path: string; reason: string }
  /** `transient`: the server was unavailable or overloaded in all attempts, so a later one may succeed. */
  REMOTE_FILE: { path: string; reason: string; transient?: boolean }
  /** `dropped`: the report of a task that exceeded `maxErrors`, for its requester. `needsOption`: the file is sound. */
  BAD_CONTENT: { path: string; reason: string; dropped?: unknown; needsOption?: boolean }
  // Jobs
  CLOSURE_REFUSED: { variable: string; reason: string; file?: string; line?: number }
  VALUE_REFUSED: { value: string; reason: string }
  /** `have`: the installed version, if it is not the wanted one. */
  PACKAGE_MISSING: { package: string; peer: string; wanted?: string; have?: string }
  /** `needed`: per task of the stage. `peers`: the resources of the first peers that have any, by name. */
  RESOURCE_MISSING: {
    stage: number
    needed: Record<string, number>
    peers: Record<string, Record<string, number>>
  }
  PLAN_INVALID: { reason: string }
  EMPTY_RDD: { action: string }
  ZIP_LENGTHS: { left: number; right: number; partition?: number }
  /** The error's `cause` is a copy of what the task threw. */
  TASK_FAILED: {
    message: string
    peer: string
    peerName?: string
    stage: number
    partition: number
    attempt: number
    stack?: string
    /** The file that the task was reading, and the place in it: `line 17`. */
    path?: string
    line?: string
  }
  /** `elements`, here and for a timeout or crash: some or all of those in flight, abbreviated. */
  TASK_OOM: { peer: string; stage: number; partition: number; limitBytes: number; elements?: string[] }
  TASK_MEMORY: { operator: string; bytes: number; limitBytes: number }
  TASK_TIMEOUT: { peer: string; stage: number; partition: number; timeoutMs: number; elements?: string[] }
  TASK_NONDETERMINISTIC: { job?: string; shuffle?: string }
  TASK_POISON: { stage: number; partition: number; peers: string[]; elements?: string[] }
  /** A partition of a checkpoint is gone, from its directory or from the peers' caches, and its lineage was truncated. */
  CHECKPOINT_LOST: { partition: number; operator: string }
  CACHE_FULL: { partition: number; bytes: number }
  KEPT_DAMAGED: { reason: string }
  FETCH_FAILED: { shuffle: string; map: number; peer: string }
  BROADCAST_DESTROYED: { broadcast: string }
  BROADCAST_LOST: { broadcast: string; tried: string[] }
  ACCUMULATOR_READ: { accumulator: string }
  JOB_UNKNOWN: { job: string }
  JOB_CANCELLED: { job: string; reason: string }
  /** The result of a detached job was already fetched, or has expired. */
  RESULT_GONE: { job: string }
  /** `path`: the input that has changed. */
  RESUME_REFUSED: { job: string; reason: string; path?: string }
  /** The attempt of a submitted program is over, and another may have begun. */
  RUN_FENCED: { run: string; attempt: number }
  CHECKPOINT_HELD: { checkpoint: string }
  CHECKPOINT_INVALID: { checkpoint: string }
  /** `path`: the file or table that a loop cannot go on with. */
  SOURCE_CHANGED: { checkpoint: string; path: string }
  ALREADY_COMMITTED: { path: string; winner: string }
  SYNTAX_ERROR: { file: string; line?: number; reason: string }
  COMMAND_FAILED: { command: string; reason: string }
  // SQL
  /** `position`: the error's zero-based offset in the query or script, in UTF-16 code units. */
  SQL_INVALID: { reason: string; position?: number }
  SQL_REFUSED: { reason: string; position?: number }
  SQL_FAILED: { reason: string; position?: number }
  /** `target`: the database and table, without credentials. `transient`: a later attempt may succeed. */
  POSTGRES_FAILED: { target: string; reason: string; sqlState?: string; transient?: boolean }
  // Bugs in Shoal
  INTERNAL: { reason: string }
}

/** The code of a {@link ShoalError}. `shoal help CODE` explains each one. */
export type ErrorCode = keyof ErrorDetails

/** The plain-data form: `structuredClone` and `postMessage` drop an Error's code, name and class. */
export interface WireError {
  code: ErrorCode
  message: string
  details: Record<string, unknown>
  cause?: WireError
}

/**
 * The error that Shoal throws. Branch on its `code`, never on its message. `shoal help CODE` explains a code.
 * @example
 * const error = await mesh.fs.stat('/no-such-file').catch(thrown => thrown)
 * error instanceof ShoalError && error.code // → 'NOT_FOUND'
 */
export class ShoalError<Code extends ErrorCode = ErrorCode> extends Error {
  /** The same for all codes. */
  override readonly name = 'ShoalError'
  /** The kind of error. Codes are stable across releases. */
  readonly code: Code
  /** Facts about the error, such as the path or the peer. Their fields depend on the code. */
  readonly details: ErrorDetails[Code]

  /** Creates an error. Its message should say what failed and what to do, and defaults to the code with its details. */
  constructor(code: Code, details: ErrorDetails[Code], message?: string, options?: { cause?: unknown }) {
    super(message ?? `${code} ${JSON.stringify(details)}`, options)
    this.code = code
    this.details = details
  }
}

export function invalidPath(path: string, reason: string): ShoalError<'INVALID_PATH'> {
  const shown = truncate(path, 200)
  return new ShoalError(
    'INVALID_PATH',
    { path: shown, reason },
    `${JSON.stringify(shown)} is not a valid path: ${reason}`,
  )
}

export function invalidOption(option: string, reason: string): ShoalError<'CONFIG_INVALID'> {
  return new ShoalError('CONFIG_INVALID', { option, reason }, `${option}: ${reason}`)
}

export function hasCode<Code extends ErrorCode>(error: unknown, code: Code): error is ShoalError<Code> {
  return error instanceof ShoalError && error.code === code
}

/** A rejection handler that gives `fallback` for errors with these codes, and rethrows all others. */
export function fallingBackTo<T>(fallback: T, ...codes: ErrorCode[]): (error: unknown) => T {
  return error => {
    if (codes.some(code => hasCode(error, code))) return fallback
    throw error
  }
}

/** A rejection handler that gives undefined for errors with these codes, and rethrows all others. */
export function ignoring(...codes: ErrorCode[]): (error: unknown) => undefined {
  return fallingBackTo(undefined, ...codes)
}

/** The encoded causes of task errors. They travel in `details.thrown`, where peers and clients of 0.8.0 expect them. */
const thrownTexts = new WeakMap<ShoalError, string>()

/** Serializes any thrown value. Anything but a ShoalError becomes INTERNAL, with its message and stack. */
export function toWire(error: unknown): WireError {
  if (error instanceof ShoalError) {
    const wire: WireError = {
      code: error.code,
      message: error.message,
      details: error.details as Record<string, unknown>,
    }
    if (thrownTexts.has(error)) wire.details = { ...wire.details, thrown: thrownTexts.get(error) }
    if (error.cause instanceof ShoalError) wire.cause = toWire(error.cause)
    return wire
  }
  const reason = error instanceof Error ? (error.stack ?? error.message) : String(error)
  return {
    code: 'INTERNAL',
    message: messageOf(error),
    details: { reason },
  }
}

export function fromWire(wire: WireError): ShoalError {
  const { thrown, ...details } = wire.details
  const cause = typeof thrown === 'string' ? decodeThrown(thrown) : wire.cause && fromWire(wire.cause)
  const options = cause === undefined ? undefined : { cause }
  const error = new ShoalError(wire.code, details, wire.message, options)
  if (typeof thrown === 'string') thrownTexts.set(error, thrown)
  return error
}

/** A broken invariant is a bug in Shoal. The peer stops rather than continue with corrupt state. */
export function invariant(condition: boolean, claim: string): asserts condition {
  if (!condition) throw new Error(`invariant broken: ${claim}`)
}
