import type { BlockId, FileId, PeerId, WireError } from '../../base/index.ts'
import type { OutputMerge } from '../../base/output-layout.ts'
import type { BlockReport, FileFormat, Seam } from '../namespace-types.ts'

/** Identifies a client's mutation, so that a retry gets the original result instead of running twice. */
export interface SessionSeq {
  clientId: string
  /** Counts up from 1 in each client. */
  seq: number
}

interface Mutation {
  session?: SessionSeq
}

export interface Mkdir extends Mutation {
  type: 'mkdir'
  path: string
  /** Create missing parents, and accept an existing directory (`mkdir -p`). @default false */
  parents?: boolean
}

/**
 * Opens a write: nothing is visible until `commit-file`. Several writers may have the same path open; the first commit
 * wins, or the last when they overwrite.
 */
export interface BeginFile extends Mutation {
  type: 'begin-file'
  path: string
  fileId: FileId
  leaseMs: number
  /** Replace an existing file on commit. @default false */
  overwrite?: boolean
  /** Create missing directories on commit. @default false: NOT_FOUND, both now and on commit */
  parents?: boolean
  /** @default 'lines' */
  format?: FileFormat
  /** Replication factor, 1–16. @default 3 */
  replication?: number
  /** The splitter's target size. */
  partitionBytes?: number
  /**
   * Chosen by the client to make the write resumable. An open write with the same path and token is taken over with its
   * blocks, and its previous writer loses the lease. A token allows longer leases.
   */
  token?: string
}

/**
 * Opens an append. A concurrent one gets WRITE_CONFLICT, unless it has the same token. Nothing is visible until the
 * commit, which follows a renamed file, and fails with NOT_FOUND if the file was removed or replaced.
 */
export interface BeginAppend extends Mutation {
  type: 'begin-append'
  path: string
  leaseMs: number
  token?: string
}

/**
 * Names one opening of a write. Appends and writes with a token must name it; when the write was opened again since,
 * the command is refused with LEASE_LOST.
 */
interface Leased {
  /** As the command that opened the write answered. */
  lease?: number
}

/** Records blocks under the lease, invisibly. Reporting an index again replaces it (a rewritten block). */
export interface AddBlocks extends Mutation, Leased {
  type: 'add-blocks'
  fileId: FileId
  blocks: BlockReport[]
}

/** Makes the file visible atomically. Idempotent. */
export interface CommitFile extends Mutation, Leased {
  type: 'commit-file'
  fileId: FileId
  /** Partitions of the whole file; refused unless exactly 0 … blockCount − 1 (for an append: `from` … blockCount − 1) were added. */
  blockCount: number
  /** The first partition that an append wrote: either a new one, or the last one, rewritten and extended. */
  from?: number
}

/**
 * Commits an append. Blocks `from` … `blockCount` − 1 replace the file's blocks from `from` on, and start with their
 * bytes.
 */
export interface CommitAppend extends Mutation {
  type: 'commit-append'
  fileId: FileId
  lease: number
  from: number
  blockCount: number
  /** The blocks that no `add-blocks` has recorded. */
  blocks: BlockReport[]
  /** At the start of block `from`. */
  seam?: Seam
}

/** Moves the blocks of the sources to the end of a file in the same directory, and removes the sources. */
export interface Concat extends Mutation {
  type: 'concat'
  path: string
  sources: string[]
  /** The files' last blocks that are known to end on a record boundary. Any other is followed by a seam. */
  recordEnds: { format: FileFormat; blockIds: BlockId[] }
}

/** Replaces a file with a prefix of it. The result has a new id, so that a file id's bytes never change. */
export interface Truncate extends Mutation {
  type: 'truncate'
  path: string
  sizeBytes: number
  fileId: FileId
  /** Delete the old version permanently. */
  skipTrash: boolean
  /** If the new end is inside a block of file `of`: its shortened copy, leased under `fileId`. BUSY if outdated. */
  cut?: { of: FileId; lease: number; block: BlockReport }
}

/**
 * Makes a file of at most one block visible, without a lease. Its block was written before, under an `unleasedBlockId`. Refused with
 * LEASE_LOST when `fence-puts` has passed that block: it may be deleted by now.
 */
export interface PutFile extends Mutation, SmallFile {
  type: 'put-file'
}

/** A `put-file` for each of these, in order. One that is refused does not stop the others. */
export interface PutFiles extends Mutation {
  type: 'put-files'
  files: SmallFile[]
}

export interface SmallFile {
  path: string
  fileId: FileId
  overwrite: boolean
  parents: boolean
  format: FileFormat
  replication: number
  partitionBytes: number
  /** Absent for an empty file. */
  block?: BlockReport
}

/** Refuses from now on every `put-file` whose block names this log index or an earlier one. Proposed before such a block is deleted. */
export interface FencePuts extends Mutation {
  type: 'fence-puts'
  index: number
}

export interface AbandonFile extends Mutation, Leased {
  type: 'abandon-file'
  fileId: FileId
}

export interface ExtendLease extends Mutation, Leased {
  type: 'extend-lease'
  fileId: FileId
  leaseMs: number
}

/** Renews many leases, such as those of a job's uncommitted parts. Writes that no longer exist are skipped. */
export interface ExtendLeases extends Mutation {
  type: 'extend-leases'
  /** Appends and writes with a token are skipped too. */
  fileIds: FileId[]
  leaseMs: number
}

/** If `to` is an existing directory, moves into it, as HDFS and POSIX do. */
export interface Mv extends Mutation {
  type: 'mv'
  from: string
  to: string
}

/** Atomically renames to exactly the path `to`. */
export interface Rename extends Mutation {
  type: 'rename'
  from: string
  to: string
  /** A file replaces a file, and a directory an empty directory. What is replaced goes to the trash. */
  overwrite: boolean
}

export interface Rm extends Mutation {
  type: 'rm'
  path: string
  /** Needed for a directory that is not empty. @default false */
  recursive?: boolean
  /** Move it to the trash instead, unless it is already there. @default false */
  trash?: boolean
}

/** Restores an entry from the trash to its original path, or to `to`, creating missing directories. */
export interface Undelete extends Mutation {
  type: 'undelete'
  /** The original path. */
  path: string
  /** Selects the removal. @default the latest that contains the path */
  deletedMs?: number
  to?: string
}

/** Permanently deletes trash entries of at least this age (0: all), up to `expungeMax` per command. */
export interface Expunge extends Mutation {
  type: 'expunge'
  ageMs: number
}

/** Sets the quotas of a directory tree. Null clears a limit, and an omitted one is unchanged. */
export interface SetQuota extends Mutation {
  type: 'set-quota'
  path: string
  /** Files and directories, itself included. */
  names?: number | null
  /** File sizes times their replication factors. */
  bytes?: number | null
}

export interface CreateSnapshot extends Mutation {
  type: 'create-snapshot'
  path: string
  name: string
}

export interface RenameSnapshot extends Mutation {
  type: 'rename-snapshot'
  path: string
  name: string
  to: string
}

export interface DeleteSnapshot extends Mutation {
  type: 'delete-snapshot'
  path: string
  name: string
}

/** Sets the replication factor of a file, or of all files below a directory. */
export interface SetReplication extends Mutation {
  type: 'set-replication'
  path: string
  /** 1–16. */
  replication: number
  /** Needed for a directory. @default false */
  recursive?: boolean
}

/** Sets metadata that is stored but not enforced. */
export interface SetAttributes extends Mutation {
  type: 'set-attributes'
  path: string
  /** 0–0o7777. */
  mode?: number
  /** An empty owner or group clears it. */
  owner?: string
  group?: string
  modifiedMs?: number
  recursive?: boolean
}

/** Sets the modification time, or creates an empty file. */
export interface Touch extends Mutation {
  type: 'touch'
  path: string
  /** The id to use if a file is created. */
  fileId: FileId
  /** @default log time */
  modifiedMs?: number
  /** @default true; else NOT_FOUND */
  create?: boolean
}

/**
 * Changes the holders of blocks, as repair copied or dropped them. Blocks that are gone meanwhile are skipped; the last
 * holder is never removed.
 */
export interface ReportHolders extends Mutation {
  type: 'report-holders'
  /** Term of the leader that reports: the command is refused in another one. Without it, it is valid in any term. */
  term?: number
  blocks: { blockId: BlockId; add?: PeerId[]; remove?: PeerId[] }[]
}

/**
 * The output of a job: makes the directory `path` with one file per part (`part-00000` …) visible at once, out of open
 * writes or of a directory that has the parts already. The first winner's output stays; another gets ALREADY_COMMITTED.
 */
export interface CommitOutput extends Mutation {
  type: 'commit-output'
  path: string
  /** Names the attempt that commits, e.g. job id and term; the same winner again gets the first answer. */
  winner: string
  /** Open writes, in partition order; each must have all its blocks. None with `gathered`. */
  parts: { fileId: FileId; blockCount: number }[]
  /** Instead of `parts`: a directory with exactly `files` files, which is moved to `path`. */
  gathered?: { directory: string; files: number }
  /** Appended to each part's name, e.g. `.json`. @default '' */
  suffix?: string
  /** Move an existing `path` to the trash, unless the same winner committed it. @default false: ALREADY_EXISTS */
  overwrite?: boolean
  /** The id of the empty `_SUCCESS` file. @default none */
  marker?: FileId
}

/** Opens the writes of several small files, which `stage-files` then names. */
export interface BeginFiles extends Mutation {
  type: 'begin-files'
  /** For display only. */
  path: string
  fileIds: FileId[]
  leaseMs: number
  format: FileFormat
  replication: number
}

export interface StagedFile {
  /** Relative to the output directory. */
  name: string
  fileId: FileId
  /** Blocks that `add-blocks` has recorded. */
  blockCount: number
  /** Instead, the only block of a small file. */
  block?: BlockReport
}

/**
 * Commits open writes as files in an attempt's directory. A save's file names would not fit into the one entry that
 * commits it, so they enter the log here, in batches.
 */
export interface StageFiles extends Mutation {
  type: 'stage-files'
  /** The job's directory of finished parts. When it is gone, the job is over: NOT_FOUND. */
  directory: string
  attempt: string
  /** Files that the attempt has staged so far. */
  before: number
  files: StagedFile[]
  /** With the last batch: the attempt's directory becomes the part of this name. If another attempt was first, it is removed. */
  part?: string
}

/** Outside the parts directory, which holds only finished parts. */
export function attemptDirectory(directory: string, attempt: string): string {
  return `${directory.slice(0, directory.lastIndexOf('/'))}/attempts/${attempt}`
}

/** Moves the files of all parts of a job to `path` at once, by their relative names, and removes the directory of parts. */
export interface MergeOutput extends Mutation {
  type: 'merge-output'
  path: string
  /** The same winner again gets the first answer, as long as the parent of `directory` exists. */
  winner: string
  directory: string
  /** How many parts it must have. */
  parts: number
  merge: OutputMerge
  /** Id of the empty file `_SUCCESS`, if there is none yet. */
  marker: FileId
}

/** Drops the writes whose lease has expired by the entry's log time. The leader proposes it periodically. */
export interface ExpireLeases extends Mutation {
  type: 'expire-leases'
}

export type NamespaceCommand =
  | Mkdir
  | BeginFile
  | BeginAppend
  | AddBlocks
  | CommitFile
  | CommitAppend
  | Concat
  | Truncate
  | PutFile
  | PutFiles
  | FencePuts
  | AbandonFile
  | ExtendLease
  | ExtendLeases
  | Mv
  | Rename
  | Rm
  | Undelete
  | Expunge
  | SetQuota
  | CreateSnapshot
  | RenameSnapshot
  | DeleteSnapshot
  | SetReplication
  | SetAttributes
  | Touch
  | ReportHolders
  | CommitOutput
  | BeginFiles
  | StageFiles
  | MergeOutput
  | ExpireLeases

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
  /** `trash`: the path in the trash. */
  rm: { ok: true; files: number; directories: number; sizeBytes: number; trash?: string }
  undelete: { ok: true; path: string }
  /** `more`: another command is needed to finish. */
  expunge: { ok: true; entries: number; files: number; more: boolean }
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
}

export type NamespaceResult = NamespaceAnswers[keyof NamespaceAnswers] | Refusal
