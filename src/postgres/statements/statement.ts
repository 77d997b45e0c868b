import type { ErrorFields } from '../errors.ts'
import type { CopyOptions, QueryText } from '../request.ts'

/** A parsed statement. It has only JSON values, because long texts are parsed in a query process. */
export type Statement =
  | StateChange
  | { kind: 'empty' }
  | { kind: 'query'; query: QueryText }
  | { kind: 'copy'; query: QueryText; options: CopyOptions }
  /** A SELECT or SHOW that the session answers itself, such as a pool's ping. */
  | { kind: 'local'; tag: 'SELECT 1' | 'SHOW'; items: LocalItem[] }
  | { kind: 'declare'; name: string; query: QueryText; isBinary: boolean; isHeld: boolean }
  /** Without a count, all remaining rows. */
  | { kind: 'fetch'; name: string; count: number | undefined; tag: 'FETCH' | 'MOVE' }
  /** MOVE BACKWARD ALL, with which postgres_fdw scans a cursor again. */
  | { kind: 'rewind'; name: string }
  /** Without a name, all of them. */
  | { kind: 'close' | 'deallocate'; name: string | undefined }
  | { kind: 'discard' }
  /** It would undo something that cannot be done here, such as LISTEN. */
  | { kind: 'ignored'; tag: string }
  /** Earlier statements of its text still run. */
  | { kind: 'refused'; error: ErrorFields }

/** A statement that changes only the transaction or the settings. */
export type StateChange =
  | { kind: 'begin'; isolation: string | undefined }
  | { kind: 'commit' | 'rollback'; isChained: boolean }
  | { kind: 'savepoint' | 'release' | 'rollback-to'; name: string }
  /** Without a value, the setting gets that of the login. */
  | { kind: 'set'; name: string; value: string | undefined; isLocal: boolean; tag: 'SET' | 'RESET' }
  | { kind: 'reset-all' }

/** The functions that a session evaluates itself, with their numbers of arguments. */
export const SESSION_FUNCTIONS = {
  version: 0,
  current_database: 0,
  current_schema: 0,
  current_user: 0,
  session_user: 0,
  current_setting: 1,
  set_config: 3,
  pg_backend_pid: 0,
  pg_is_in_recovery: 0,
  pg_advisory_unlock_all: 0,
} as const

/** A constant, or the index of a parameter. */
export type Operand = string | { parameter: number }

export interface LocalItem {
  name: string
  /** `integer` gives its argument. */
  call: keyof typeof SESSION_FUNCTIONS | 'integer'
  operands: Operand[]
}
