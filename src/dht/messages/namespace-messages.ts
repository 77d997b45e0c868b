import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message } from '../../base/index.ts'
import { asOf, consistency, count, fileId, format, PAGE_MAX, path, session } from './message-fields.ts'
import { PATH_BYTES_MAX } from '../paths.ts'

const fileStatus = documented({
  /** The absolute path. */
  path: z.string(),
  /** The last part of the path; empty for the root. */
  name: z.string(),
  /** Whether it is a file or a directory. */
  type: z.enum(['file', 'directory']),
  /** The size of a file; 0 for a directory. */
  sizeBytes: count,
  /** When the file was committed, or the directory's entries last changed, in epoch milliseconds. */
  modifiedMs: z.number(),
  /** The version of a file. `put` and `truncate` change it, but `append` and `concat` do not. */
  fileId: fileId.optional(),
  /** The number of a file's partitions. */
  partitions: count.optional(),
  /** The replication factor of a file. */
  replication: count.optional(),
  /** How a file was split into partitions. */
  format: format.optional(),
  /** The target size of a file's partitions. */
  partitionBytes: count.optional(),
  /** The number of a directory's entries. */
  children: count.optional(),
  /** The permission bits, which are stored but not enforced. */
  mode: count.optional(),
  /** The owner, if one was set. */
  owner: z.string().optional(),
  /** The group, if one was set. */
  group: z.string().optional(),
})
/** The metadata of a file or directory, as `ls` and `stat` return it. */
export type FileEntry = z.infer<typeof fileStatus>

const blockUsage = documented({
  /** The number of files. */
  files: count,
  /** The number of directories. */
  directories: count,
  /** The number of blocks. Each partition of a file is one. */
  blocks: count,
  /** The size of the files, without replication. */
  sizeBytes: count,
  /** The size of all existing replicas. */
  storedBytes: count,
})
/** The result of `fs.usage`. */
export type Usage = z.infer<typeof blockUsage>

export const namespaceMkdir = message({
  name: 'dht.namespace.mkdir',
  from: 'everyone',
  request: z.object({ path, parents: z.boolean().optional(), session }),
  reply: z.object({ created: z.boolean(), index: count }),
})

export const namespaceLs = message({
  name: 'dht.namespace.ls',
  from: 'everyone',
  request: z.object({
    path,
    /** List only the entries after this name. */
    startAfter: z.string().max(PATH_BYTES_MAX).optional(),
    limit: z.int().min(1).max(PAGE_MAX).optional(),
    /** Asks for `usages`, one for each entry. A peer of 0.8.0 ignores it. */
    withUsage: z.boolean().optional(),
    consistency,
  }),
  reply: z.object({
    entries: z.array(fileStatus),
    usages: z.array(blockUsage).optional(),
    more: z.boolean(),
    asOf,
  }),
})

export const namespaceStat = message({
  name: 'dht.namespace.stat',
  from: 'everyone',
  request: z.object({ path, consistency }),
  reply: fileStatus.extend({ asOf }),
})

/** A long poll. It is answered when the revision differs from `since`, or else after some seconds. */
export const namespaceWatch = message({
  name: 'dht.namespace.watch',
  from: 'everyone',
  request: z.object({ path, since: z.string().optional(), consistency }),
  reply: z.object({ id: z.string(), changed: z.array(path).optional(), asOf }),
})

export const namespaceMv = message({
  name: 'dht.namespace.mv',
  from: 'everyone',
  request: z.object({ from: path, to: path, session }),
  reply: z.object({ path: z.string(), index: count }),
})

export const namespaceRename = message({
  name: 'dht.namespace.rename',
  from: 'everyone',
  request: z.object({ from: path, to: path, overwrite: z.boolean(), session }),
  reply: namespaceMv.reply,
})

/** Proposes `move-unchanged`. */
export const namespaceMoveUnchanged = message({
  name: 'dht.namespace.move-unchanged',
  from: 'everyone',
  request: z.object({ path, fileId, sizeBytes: count, to: path.optional(), session }),
  reply: z.object({ outcome: z.enum(['done', 'changed', 'taken']), index: count }),
})

export const namespaceRm = message({
  name: 'dht.namespace.rm',
  from: 'everyone',
  request: z.object({
    path,
    recursive: z.boolean().optional(),
    /** Delete permanently. @default false: move to the trash */
    skipTrash: z.boolean().optional(),
    session,
  }),
  reply: z.object({
    files: count,
    directories: count,
    sizeBytes: count,
    /** Its path in the trash. */
    trash: z.string().optional(),
    index: count,
  }),
})

export const namespaceUsage = message({
  name: 'dht.namespace.usage',
  from: 'everyone',
  request: z.object({ path, consistency }),
  reply: blockUsage.extend({ asOf }),
})
