import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message } from '../../base/index.ts'
import { HELD_FILES_PER_ENTRY } from '../config.ts'
import { asOf, consistency, count, fileId, PAGE_MAX, path, session } from './message-fields.ts'

/**
 * Administrative messages: trash, quotas, snapshots, replication, attributes and open writes. Mutations carry a
 * session, which makes them idempotent.
 */

const name = z.string().min(1).max(255)
const limit = z.int().min(1).max(PAGE_MAX).optional()
/** The log index at which the change was made. */
const index = count

export const namespaceUndelete = message({
  name: 'dht.namespace.undelete',
  from: 'everyone',
  request: z.object({ path, deletedMs: count.optional(), to: path.optional(), session }),
  reply: z.object({ path: z.string(), index }),
})

/** Deletes what has been in the trash for at least `ageMs`. */
export const namespaceExpunge = message({
  name: 'dht.namespace.expunge',
  from: 'everyone',
  request: z.object({ ageMs: count, session }),
  /** `more`: another request is needed to finish. */
  reply: z.object({ entries: count, files: count, more: z.boolean(), index }),
})

const trashEntry = documented({
  /** The original path. */
  path: z.string(),
  /** The current path, in the trash. */
  trashPath: z.string(),
  /** When it was removed, in epoch milliseconds. This is unique, and identifies the entry. */
  deletedMs: count,
  /** Whether it is a file or a directory. */
  type: z.enum(['file', 'directory']),
  /** The number of files in it. */
  files: count,
  /** The size of those files. */
  sizeBytes: count,
})
/** A file or directory in the trash. */
export type TrashEntry = z.infer<typeof trashEntry>
export const namespaceTrash = message({
  name: 'dht.namespace.trash',
  from: 'everyone',
  request: z.object({ startAfterMs: z.int().optional(), limit, consistency }),
  reply: z.object({ entries: z.array(trashEntry), more: z.boolean(), asOf }),
})

const used = documented({
  /** The quota. Absent if there is none. */
  limit: count.exactOptional(),
  /** The amount in use. */
  used: count,
})
const quotaStatus = documented({
  /** The path of the directory. */
  path: z.string(),
  /** Files and directories, itself included. */
  names: used,
  /** File sizes times their replication factors. */
  bytes: used,
})
/** The quotas of a directory. */
export type QuotaStatus = z.infer<typeof quotaStatus>

export const namespaceQuota = message({
  name: 'dht.namespace.quota',
  from: 'everyone',
  request: z.object({ path, consistency }),
  reply: quotaStatus.extend({ asOf }),
})

const quotaLimit = z.int().positive().nullable().optional()
export const namespaceSetQuota = message({
  name: 'dht.namespace.quota.set',
  from: 'everyone',
  request: z.object({ path, names: quotaLimit, bytes: quotaLimit, session }),
  reply: z.object({ index }),
})

/** Proposes `hold-files`, which is idempotent without a session. */
export const namespaceHold = message({
  name: 'dht.namespace.hold',
  from: 'everyone',
  request: z.object({ path, fileIds: z.array(fileId).min(1).max(HELD_FILES_PER_ENTRY) }),
  reply: z.object({ index }),
})

const snapshotStatus = documented({
  /** The name of the snapshot. */
  name: z.string(),
  /** When it was created, in epoch milliseconds. */
  createdMs: z.number(),
  /** Where it can be read. */
  path: z.string(),
})
/** A snapshot of a directory. */
export type SnapshotStatus = z.infer<typeof snapshotStatus>

export const namespaceSnapshots = message({
  name: 'dht.namespace.snapshots',
  from: 'everyone',
  request: z.object({ path, consistency }),
  reply: z.object({ snapshots: z.array(snapshotStatus), asOf }),
})

/** `path` of the reply: where the snapshot can be read. */
export const namespaceSnapshot = message({
  name: 'dht.namespace.snapshot',
  from: 'everyone',
  request: z.object({
    path,
    name,
    action: z.enum(['create', 'rename', 'delete']),
    /** The new name. */
    to: name.optional(),
    session,
  }),
  reply: z.object({ path: z.string().optional(), index }),
})

export const namespaceSetReplication = message({
  name: 'dht.namespace.replication',
  from: 'everyone',
  request: z.object({
    path,
    replication: z.int().min(1).max(16),
    recursive: z.boolean().optional(),
    session,
  }),
  reply: z.object({ files: count, index }),
})

/** Mode, owner and group are stored, but not enforced. */
export const namespaceSetAttributes = message({
  name: 'dht.namespace.attributes',
  from: 'everyone',
  request: z.object({
    path,
    mode: count.optional(),
    owner: z.string().max(64).optional(),
    group: z.string().max(64).optional(),
    modifiedMs: count.optional(),
    recursive: z.boolean().optional(),
    session,
  }),
  reply: z.object({ entries: count, index }),
})

export const namespaceTouch = message({
  name: 'dht.namespace.touch',
  from: 'everyone',
  request: z.object({ path, modifiedMs: count.optional(), create: z.boolean().optional(), session }),
  reply: z.object({ created: z.boolean(), index }),
})

const openWrite = documented({
  /** The path of the file. */
  path: z.string(),
  /** The version that is being written. */
  fileId,
  /** The token of a resumable write. */
  token: z.string().optional(),
  /** True for an append. */
  append: z.boolean(),
  /** When its lease expires, in epoch milliseconds. */
  expiresAtMs: z.number(),
  /** The blocks stored so far. They are listed only if a token selects the write. */
  blocks: z.array(
    documented({
      /** The index of the partition. */
      index: count,
      /** Its size. */
      sizeBytes: count,
      /** Its checksum. */
      sha256: z.string(),
    }),
  ),
  /** The number of blocks stored so far. */
  blockCount: count,
})
/** A write or append that has not been committed yet. */
export type OpenWriteEntry = z.infer<typeof openWrite>

/** Lists the open writes at or below a path. Blocks are listed only if a token selects one write. */
export const namespaceOpenWrites = message({
  name: 'dht.namespace.writes',
  from: 'everyone',
  request: z.object({ path, token: z.string().max(64).optional(), startAt: count.optional(), consistency }),
  reply: z.object({ writes: z.array(openWrite), more: z.boolean(), asOf }),
})
