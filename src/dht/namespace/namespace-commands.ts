import type { FileId, WireError } from '../../base/index.ts'
import type { FileFormat } from '../namespace-types.ts'
import type { NamespaceCommand, SingleCommand } from '../command-schemas.ts'

export type { NamespaceCommand, SingleCommand, SmallFile, StagedFile } from '../command-schemas.ts'
export type { SessionSeq } from '../messages/message-fields.ts'

export type CommandType = NamespaceCommand['type']
/** The commands and their fields are defined and documented in `command-schemas.ts`. */
export type CommandOf<Type extends CommandType> = Extract<NamespaceCommand, { type: Type }>

/** Outside the parts directory, which holds only finished parts. */
export function attemptDirectory(directory: string, attempt: string): string {
  return `${directory.slice(0, directory.lastIndexOf('/'))}/attempts/${attempt}`
}

export interface Refusal {
  ok: false
  error: WireError
}

/** The result of each command on success. */
export interface NamespaceAnswers {
  mkdir: { ok: true; created: boolean }
  /** If the token resumed a write, `fileId` is that write's, and `blocks` counts its recorded blocks. */
  'begin-file': { ok: true; expiresAtMs: number; fileId: FileId; lease: number; blocks: number }
  'begin-append': {
    ok: true
    expiresAtMs: number
    fileId: FileId
    lease: number
    blocks: number
    /** This and the following fields describe the file before the append. */
    partitions: number
    sizeBytes: number
    format: FileFormat
    replication: number
    partitionBytes?: number
  }
  'add-blocks': { ok: true }
  'commit-file': { ok: true; sizeBytes: number; partitions: number; replaced?: FileId }
  'commit-append': { ok: true; sizeBytes: number; partitions: number }
  concat: { ok: true; sizeBytes: number; partitions: number }
  truncate: { ok: true; sizeBytes: number; partitions: number }
  'put-file': { ok: true }
  /** Positions of the files that did not become visible. */
  'put-files': { ok: true; refused: number[] }
  'fence-puts': { ok: true }
  'abandon-file': { ok: true; abandoned: boolean }
  'extend-lease': { ok: true; expiresAtMs: number }
  'extend-leases': { ok: true; extended: number }
  /** `path`: the new path. */
  mv: { ok: true; path: string }
  rename: { ok: true; path: string }
  /** A file that is gone counts as `done`. `taken`: the target exists. */
  'move-unchanged': { ok: true; outcome: 'done' | 'changed' | 'taken' }
  /** `trash`: the path in the trash. */
  rm: { ok: true; files: number; directories: number; sizeBytes: number; trash?: string }
  undelete: { ok: true; path: string }
  /** `more`: another command is needed to finish. */
  expunge: { ok: true; entries: number; files: number; more: boolean }
  'hold-files': { ok: true }
  'set-quota': { ok: true }
  'create-snapshot': { ok: true; path: string }
  'rename-snapshot': { ok: true; path: string }
  'delete-snapshot': { ok: true }
  'set-replication': { ok: true; files: number }
  'set-attributes': { ok: true; entries: number }
  touch: { ok: true; created: boolean }
  'report-holders': { ok: true; changed: number }
  'commit-output': { ok: true; files: number; sizeBytes: number }
  'begin-files': { ok: true }
  'stage-files': { ok: true }
  'merge-output': { ok: true }
  'expire-leases': { ok: true; expired: number }
  /** One for each command before the one that stopped the batch; null for an ignored refusal. */
  batch: { ok: true; answers: (NamespaceAnswers[SingleCommand['type']] | null)[] }
}

export type NamespaceResult = NamespaceAnswers[keyof NamespaceAnswers] | Refusal
