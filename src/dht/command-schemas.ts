import { z } from 'zod'
import { SAVED_NAME_BYTES_MAX } from '../base/paths/output-layout.ts'
import { outputMerge } from '../base/paths/output-merge-schema.ts'
import {
  BATCH_FILES_MAX,
  HELD_FILES_PER_ENTRY,
  NAMESPACE_DEFAULTS,
  STAGED_FILES_PER_ENTRY,
} from './config.ts'
import {
  blockId,
  count,
  fileId,
  format,
  ignoredCodes,
  path,
  peerId,
  seam,
  sessionSeq,
  writer,
} from './messages/message-fields.ts'

/**
 * The file system's log commands. The leader validates their shape before it appends them, so that no command makes a
 * sub-machine throw; the sub-machines check the semantics. Machines import only the types, and so do not load zod.
 */

const { blocksPerCommandMax, outputPartsMax } = NAMESPACE_DEFAULTS
/** Slots in one command: the whole ring of the largest mesh. */
const ROWS_MAX = 16_384
/** Peers named in one slot command. */
const PEERS_MAX = 65_536

const peerIds = z.array(peerId).max(64)
const leaseMs = z.number().nonnegative()
const session = sessionSeq.exactOptional()

/** One stored block as the writer reports it: every holder has acknowledged it as durable. */
const block = z.object({
  index: count,
  blockId,
  sizeBytes: count,
  /** 64 hexadecimal digits over the whole block. */
  sha256: z.string().max(64),
  holders: peerIds,
  /** It ends inside a line (one longer than the splitter's hard limit): its file cannot be read as text. */
  midLine: z.boolean().exactOptional(),
})
export type BlockReport = z.infer<typeof block>

const smallFile = z.object({
  path,
  fileId,
  overwrite: z.boolean(),
  parents: z.boolean(),
  format,
  replication: z.int().positive(),
  partitionBytes: z.int().positive(),
  /** Absent for an empty file. */
  block: block.exactOptional(),
})
export type SmallFile = z.infer<typeof smallFile>

const stagedFile = z.object({
  /** Relative to the output directory. */
  name: z.string().max(SAVED_NAME_BYTES_MAX),
  fileId,
  /** Blocks that `add-blocks` has recorded. */
  blockCount: count,
  /** Instead, the only block of a small file. */
  block: block.exactOptional(),
})
export type StagedFile = z.infer<typeof stagedFile>

/**
 * The fencing token from the command that opened the write; LEASE_LOST if the write was reopened since. Required for
 * appends and for writes with a `token`.
 */
const lease = count.exactOptional()
const token = z.string().min(1).max(64).exactOptional()
const name = z.string().min(1).max(255)
const limit = z.int().positive().nullable().exactOptional()

const singleCommand = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('mkdir'),
    path,
    /** Create missing parents, and accept an existing directory (`mkdir -p`). @default false */
    parents: z.boolean().exactOptional(),
    session,
  }),
  /**
   * Opens a write: nothing is visible until `commit-file`. Several writers may have the same path open; the first commit
   * wins, or the last when they overwrite.
   */
  z.object({
    type: z.literal('begin-file'),
    path,
    fileId,
    leaseMs,
    /** Replace an existing file on commit. @default false */
    overwrite: z.boolean().exactOptional(),
    /** Create missing directories on commit. @default false: NOT_FOUND, both now and on commit */
    parents: z.boolean().exactOptional(),
    /** @default 'lines' */
    format: format.exactOptional(),
    /** Replication factor, 1–16. @default 3 */
    replication: z.int().positive().exactOptional(),
    /** The splitter's target size. */
    partitionBytes: z.int().positive().exactOptional(),
    /**
     * Chosen by the client to make the write resumable. An open write with the same path and token is taken over with its
     * blocks, and its previous writer loses the lease. A token allows longer leases.
     */
    token,
    session,
  }),
  /**
   * Opens an append. A concurrent one gets WRITE_CONFLICT, unless it has the same token. Nothing is visible until the
   * commit, which follows a renamed file, and fails with NOT_FOUND if the file was removed or replaced.
   */
  z.object({ type: z.literal('begin-append'), path, leaseMs, token, session }),
  /** Records blocks under the lease, invisibly. Reporting an index again replaces it (a rewritten block). */
  z.object({
    type: z.literal('add-blocks'),
    fileId,
    blocks: z.array(block).max(blocksPerCommandMax),
    lease,
    session,
  }),
  /** Makes the file visible atomically. Idempotent. */
  z.object({
    type: z.literal('commit-file'),
    fileId,
    /** Blocks of the whole file; refused unless exactly 0 … blockCount − 1 (for an append: `from` … blockCount − 1) were added. */
    blockCount: count,
    /** Only in the log entries of appends that 0.2.0 stored: the first block written, which is a new one or the last one, extended. */
    from: count.exactOptional(),
    lease,
    writer,
    session,
  }),
  /**
   * Commits an append. Blocks `from` … `blockCount` − 1 replace the file's blocks from `from` on, and start with their
   * bytes.
   */
  z.object({
    type: z.literal('commit-append'),
    fileId,
    lease: count,
    from: count,
    blockCount: count,
    /** The blocks that no `add-blocks` has recorded. */
    blocks: z.array(block).max(blocksPerCommandMax),
    /** At the start of block `from`. */
    seam: seam.exactOptional(),
    writer,
    session,
  }),
  /** Moves the blocks of the sources to the end of a file in the same directory, and removes the sources. */
  z.object({
    type: z.literal('concat'),
    path,
    sources: z.array(path),
    /** The files' last blocks that are known to end on a record boundary. Any other is followed by a seam. */
    recordEnds: z.object({ format, blockIds: z.array(blockId) }),
    session,
  }),
  /** Replaces a file with a prefix of it. The result has a new id, so that a file id's bytes never change. */
  z.object({
    type: z.literal('truncate'),
    path,
    sizeBytes: count,
    fileId,
    /** Delete the old version permanently. */
    skipTrash: z.boolean(),
    /** If the new end is inside a block of file `of`: its shortened copy, leased under `fileId`. BUSY if outdated. */
    cut: z.object({ of: fileId, lease: count, block }).exactOptional(),
    session,
  }),
  /**
   * Makes a file of at most one block visible, without a lease. Its block was written before, under an `unleasedBlockId`. Refused with
   * LEASE_LOST when `fence-puts` has passed that block: it may be deleted by now.
   */
  smallFile.extend({ type: z.literal('put-file'), writer, session }),
  /** A `put-file` for each of these, in order. One that is refused does not stop the others. */
  z.object({ type: z.literal('put-files'), files: z.array(smallFile).max(BATCH_FILES_MAX), writer, session }),
  /** Refuses from now on every `put-file` whose block names this log index or an earlier one. Proposed before such a block is deleted. */
  z.object({ type: z.literal('fence-puts'), index: count, session }),
  z.object({ type: z.literal('abandon-file'), fileId, lease, session }),
  z.object({ type: z.literal('extend-lease'), fileId, leaseMs, lease, session }),
  /** Legacy: renews the leases of a job's uncommitted parts. Writes that no longer exist are skipped. */
  z.object({
    type: z.literal('extend-leases'),
    /** Appends and writes with a token are skipped too. */
    fileIds: z.array(fileId).max(1_000),
    leaseMs,
    session,
  }),
  /** If `to` is an existing directory, moves into it, as HDFS and POSIX do. */
  z.object({ type: z.literal('mv'), from: path, to: path, session }),
  /** Atomically renames to exactly the path `to`. */
  z.object({
    type: z.literal('rename'),
    from: path,
    to: path,
    /** A file replaces a file, and a directory an empty directory. What is replaced goes to the trash. */
    overwrite: z.boolean(),
    session,
  }),
  z.object({
    type: z.literal('rm'),
    path,
    /** Needed for a directory that is not empty. @default false */
    recursive: z.boolean().exactOptional(),
    /** Move it to the trash instead, unless it is already there. @default false */
    trash: z.boolean().exactOptional(),
    session,
  }),
  /** Moves a file only if it still has this id and size, and no append to it is open. It replaces nothing. */
  z.object({
    type: z.literal('move-unchanged'),
    path,
    fileId,
    sizeBytes: count,
    /** Missing directories are created. @default the trash */
    to: path.exactOptional(),
    session,
  }),
  /** Restores an entry from the trash to its original path, or to `to`, creating missing directories. */
  z.object({
    type: z.literal('undelete'),
    /** The original path. */
    path,
    /** Selects the removal. @default the latest that contains the path */
    deletedMs: count.exactOptional(),
    to: path.exactOptional(),
    session,
  }),
  /** Permanently deletes trash entries of at least this age (0: all), up to `expungeMax` per command. */
  z.object({ type: z.literal('expunge'), ageMs: count, session }),
  /** Sets the quotas of a directory tree. Null clears a limit, and an omitted one is unchanged. */
  z.object({
    type: z.literal('set-quota'),
    path,
    /** Files and directories, itself included. */
    names: limit,
    /** File sizes times their replication factors. */
    bytes: limit,
    session,
  }),
  /** Creates a directory if it is missing, and keeps the blocks of these files until it is removed. */
  z.object({
    type: z.literal('hold-files'),
    path,
    fileIds: z.array(fileId).min(1).max(HELD_FILES_PER_ENTRY),
    session,
  }),
  z.object({ type: z.literal('create-snapshot'), path, name, session }),
  z.object({ type: z.literal('rename-snapshot'), path, name, to: name, session }),
  z.object({ type: z.literal('delete-snapshot'), path, name, session }),
  /** Sets the replication factor of a file, or of all files below a directory. */
  z.object({
    type: z.literal('set-replication'),
    path,
    /** 1–16. */
    replication: z.int().positive(),
    /** Needed for a directory. @default false */
    recursive: z.boolean().exactOptional(),
    session,
  }),
  /** Sets metadata that is stored but not enforced. */
  z.object({
    type: z.literal('set-attributes'),
    path,
    /** 0–0o7777. */
    mode: count.exactOptional(),
    /** An empty owner or group clears it. */
    owner: z.string().max(64).exactOptional(),
    group: z.string().max(64).exactOptional(),
    modifiedMs: count.exactOptional(),
    recursive: z.boolean().exactOptional(),
    session,
  }),
  /** Sets the modification time, or creates an empty file. */
  z.object({
    type: z.literal('touch'),
    path,
    /** The id to use if a file is created. */
    fileId,
    /** @default log time */
    modifiedMs: count.exactOptional(),
    /** @default true; else NOT_FOUND */
    create: z.boolean().exactOptional(),
    session,
  }),
  /**
   * Changes the holders of blocks, as repair copied or dropped them. Blocks that are gone meanwhile are skipped; the last
   * holder is never removed.
   */
  z.object({
    type: z.literal('report-holders'),
    /** Term of the leader that reports: the command is refused in another one. Without it, it is valid in any term. */
    term: count.exactOptional(),
    blocks: z
      .array(z.object({ blockId, add: peerIds.exactOptional(), remove: peerIds.exactOptional() }))
      .max(blocksPerCommandMax),
    session,
  }),
  /**
   * Legacy: makes the directory `path` with one file per part of a job (`part-00000` …) visible at once, out of open
   * writes or of a directory that has the parts already. The first winner's output stays; another gets ALREADY_COMMITTED.
   */
  z.object({
    type: z.literal('commit-output'),
    path,
    /** Names the attempt that commits, e.g. job id and term; the same winner again gets the first answer. */
    winner: z.string().min(1).max(256),
    /** Complete open writes, one for each partition of the RDD, in order. Empty with `gathered`. */
    parts: z.array(z.object({ fileId, blockCount: count })).max(outputPartsMax),
    /** Instead of `parts`: a directory with exactly `files` files, which is moved to `path`. */
    gathered: z.object({ directory: path, files: count }).exactOptional(),
    /** Appended to the name of each of `parts`, e.g. `.json`. @default '' */
    suffix: z.string().max(64).exactOptional(),
    /** Move an existing `path` to the trash, unless the same winner committed it. @default false: ALREADY_EXISTS */
    overwrite: z.boolean().exactOptional(),
    /** The id of the empty `_SUCCESS` file. @default none */
    marker: fileId.exactOptional(),
    writer,
    session,
  }),
  /** Opens the writes of several small files, which `stage-files` then names. */
  z.object({
    type: z.literal('begin-files'),
    /** For display only. */
    path,
    fileIds: z.array(fileId).max(STAGED_FILES_PER_ENTRY),
    leaseMs,
    format,
    replication: z.int().positive(),
    session,
  }),
  /**
   * Commits open writes as files in an attempt's directory. A save's file names would not fit into the one entry that
   * commits it, so they enter the log here, in batches.
   */
  z.object({
    type: z.literal('stage-files'),
    /** The job's directory of finished parts. When it is gone, the job is over: NOT_FOUND. */
    directory: path,
    attempt: name,
    /** Files that the attempt has staged so far. */
    before: count,
    files: z.array(stagedFile).max(STAGED_FILES_PER_ENTRY),
    /** With the last batch: the attempt's directory becomes the part of this name. If another attempt was first, it is removed. */
    part: name.exactOptional(),
    session,
  }),
  /** Moves the files of all parts of a job to `path` at once, by their relative names, and removes the directory of parts. */
  z.object({
    type: z.literal('merge-output'),
    path,
    /** The same winner again gets the first answer, as long as the parent of `directory` exists. */
    winner: z.string().min(1).max(256),
    directory: path,
    /** How many parts it must have. */
    parts: count,
    merge: outputMerge,
    /** The files that move directly into `path` get the time of this entry. Otherwise they keep that of their task. */
    setsTimes: z.boolean().exactOptional(),
    /** Id of the empty file `_SUCCESS`, if there is none yet. */
    marker: fileId,
    writer,
    session,
  }),
  /** Drops the writes whose lease has expired by the entry's log time. The leader proposes it periodically. */
  z.object({ type: z.literal('expire-leases'), session }),
])
export type SingleCommand = z.infer<typeof singleCommand>

/** The commands that a batch may hold. Nothing outside the namespace fences them, or waits for their files. */
const BATCHED_TYPES: ReadonlySet<SingleCommand['type']> = new Set([
  'mkdir',
  'mv',
  'rename',
  'rm',
  'move-unchanged',
  'set-replication',
  'set-attributes',
  'touch',
])

/** Applies commands in order, and stops at the first that is refused with a code that is not `ignored`. */
const batchCommand = z.object({
  type: z.literal('batch'),
  commands: z.array(singleCommand.refine(({ type }) => BATCHED_TYPES.has(type))).max(BATCH_FILES_MAX),
  ignored: ignoredCodes,
  session,
})
export type NamespaceCommand = SingleCommand | z.infer<typeof batchCommand>

/** Many changes in one log entry; peer ids are named once (a row costs about 10 bytes, all 4,096 fit in 64 KiB). */
const batch = z.object({
  peers: z.array(peerId).max(PEERS_MAX),
  /** `[slot, epoch, ...positions in peers]` */
  rows: z.array(z.array(count).max(32)).max(ROWS_MAX),
})
export type SlotBatch = z.infer<typeof batch>

/**
 * `slots-assign` sets the owners of empty slots directly. Other slots move in phases: begin (writes go to old and new
 * owners) → promote (the pending list takes over; former owners retain their replicas) → retire (they may delete them).
 * `slot-move-cancel` abandons a move before its promotion, such as when a new owner dies.
 */
const slotCommand = z.object({
  type: z.enum([
    'slots-assign',
    'slot-move-begin',
    'slot-move-promote',
    'slot-move-retire',
    'slot-move-cancel',
  ]),
  batch,
})
export type SlotCommand = z.infer<typeof slotCommand>

/** Validates a remote command; a mismatch is answered with BAD_MESSAGE. Unknown fields are dropped. */
export const dhtCommandSchema: z.ZodType<NamespaceCommand | SlotCommand> = z.discriminatedUnion('type', [
  ...singleCommand.options,
  batchCommand,
  slotCommand,
])
