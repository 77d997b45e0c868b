import type { BlockId, FileId, PeerId, WireError } from '../../base/index.ts'
import type { OutputMerge } from '../../base/output-layout.ts'
import type { BlockReport, FileFormat, Seam } from '../namespace-types.ts'

/** Names a client's mutation, so that sending it again gives the first answer instead of doing it twice. */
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
  /** Make missing parents too, and do not mind a directory that is there (`mkdir -p`). @default false */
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
  /** Replace the file that is there when this one is committed. @default false */
  overwrite?: boolean
  /** Make missing directories at the commit. @default false: a missing directory is NOT_FOUND, now and at the commit */
  parents?: boolean
  /** @default 'lines' */
  format?: FileFormat
  /** Copies wanted, 1–16. @default 3 */
  replication?: number
  /** What the splitter aimed at; for people to read. */
  partitionBytes?: number
  /**
   * Chosen by the client, so that it can come back: an open write of the same path with the same token is taken over with the
   * blocks it has, and whoever had it open loses it. Leases may be longer with one.
   */
  token?: string
}

/**
 * Opens a write that adds to a file. One at a time for each file: another is WRITE_CONFLICT, unless it has the same token. Nothing is
 * visible until `commit-file`, which follows the file when it was renamed, and is NOT_FOUND when it was removed or replaced.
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

/** Makes the file visible, whole, at once. Repeating it after success is harmless. */
export interface CommitFile extends Mutation, Leased {
  type: 'commit-file'
  fileId: FileId
  /** Partitions of the whole file; refused unless exactly 0 … blockCount − 1 (for an append: `from` … blockCount − 1) were added. */
  blockCount: number
  /** The first partition that an append wrote: a new one after the last, or the last one, written anew and longer. */
  from?: number
}

/** Ends an append: the blocks `from` … `blockCount` − 1 take the place of the file's blocks from `from` on, whose bytes they begin with. */
export interface CommitAppend extends Mutation {
  type: 'commit-append'
  fileId: FileId
  lease: number
  from: number
  blockCount: number
  /** Those that no `add-blocks` has recorded. */
  blocks: BlockReport[]
  /** At the start of block `from`. */
  seam?: Seam
}

/** Moves the blocks of the sources to the end of a file in the same directory, and removes the sources. */
export interface Concat extends Mutation {
  type: 'concat'
  path: string
  sources: string[]
  /** Last blocks of these files that were seen to end with a record of this format. Behind any other there is a seam. */
  recordEnds: { format: FileFormat; blockIds: BlockId[] }
}

/** Replaces a file by one with its first bytes. That has a new id, so that the bytes of a file id never change. */
export interface Truncate extends Mutation {
  type: 'truncate'
  path: string
  sizeBytes: number
  fileId: FileId
  /** The old file goes for good. */
  skipTrash: boolean
  /** When the new end lies inside a block of the file `of`: what stays of that block, written under a lease on `fileId`. BUSY when it does not fit. */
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

/** Keeps many open writes (finished parts of a dataset that is not committed yet); those that are gone are passed over. */
export interface ExtendLeases extends Mutation {
  type: 'extend-leases'
  /** At most 1,000; appends and writes with a token are passed over, too. */
  fileIds: FileId[]
  leaseMs: number
}

/** Onto an existing directory it moves inside, as HDFS and POSIX do. */
export interface Mv extends Mutation {
  type: 'mv'
  from: string
  to: string
}

/** Gives something exactly the path `to`, in one step. */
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
  /** Move it to the trash instead; what lies in the trash already goes for good. @default false */
  trash?: boolean
}

/** Moves something back from the trash, to where it was or to `to`; missing directories are made. */
export interface Undelete extends Mutation {
  type: 'undelete'
  /** Where it was. */
  path: string
  /** Which removal; @default the last one that has it */
  deletedMs?: number
  to?: string
}

/** Ends what has lain in the trash for that long (0: all of it), a bounded number of names at a time. */
export interface Expunge extends Mutation {
  type: 'expunge'
  ageMs: number
}

/** Limits for a directory and all below it; null lifts one, undefined leaves it. */
export interface SetQuota extends Mutation {
  type: 'set-quota'
  path: string
  /** Files and directories, itself included. */
  names?: number | null
  /** With all copies wanted. */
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

/** Copies wanted of a file, or of all files below a directory. */
export interface SetReplication extends Mutation {
  type: 'set-replication'
  path: string
  /** 1–16. */
  replication: number
  /** Needed for a directory. @default false */
  recursive?: boolean
}

/** Metadata that nothing enforces. */
export interface SetAttributes extends Mutation {
  type: 'set-attributes'
  path: string
  /** 0–0o7777. */
  mode?: number
  /** Empty takes it away. */
  owner?: string
  group?: string
  modifiedMs?: number
  /** Changes all below a directory, too. @default false */
  recursive?: boolean
}

/** Sets the time of a file or directory, or makes an empty file. */
export interface Touch extends Mutation {
  type: 'touch'
  path: string
  /** Id of the file, should one be made. */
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
  /** Instead of `parts`: a directory with so many files and nothing else, which is moved to `path`. */
  gathered?: { directory: string; files: number }
  /** Appended to each part's name, e.g. `.json`. @default '' */
  suffix?: string
  /** What `path` names goes to the trash first, unless the same winner committed it. @default false: ALREADY_EXISTS */
  overwrite?: boolean
  /** Id of the empty file `_SUCCESS` that says that all is there. @default none */
  marker?: FileId
}

/** Opens the writes of several small files, which `stage-files` then names. */
export interface BeginFiles extends Mutation {
  type: 'begin-files'
  /** For people to read. */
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
 * Makes open writes files of an attempt's directory. The names of a save would not fit into the one entry that commits it, so they
 * enter the log here, a batch at a time.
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

/** Beside the directory of parts, which holds only finished ones. */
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

/** Drops the writes whose lease ended before the entry's log time. Proposed now and then by the leader. */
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

/** What each command answers when it was carried out. */
export interface NamespaceAnswers {
  mkdir: { ok: true; created: boolean }
  /** `fileId`: of the write that was taken over, when there was one with the token; `blocks`: how many it has already. */
  'begin-file': { ok: true; expiresAtMs: number; fileId: FileId; lease: number; blocks: number }
  'begin-append': {
    ok: true
    expiresAtMs: number
    fileId: FileId
    lease: number
    blocks: number
    /** Of the file as it is. */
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
  /** `path`: where it is now. */
  mv: { ok: true; path: string }
  rename: { ok: true; path: string }
  /** `trash`: where it is now. */
  rm: { ok: true; files: number; directories: number; sizeBytes: number; trash?: string }
  undelete: { ok: true; path: string }
  /** `more`: some is left for the next command. */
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
