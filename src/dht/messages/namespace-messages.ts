import { z } from 'zod'
import { message } from '../../base/index.ts'
import { asOf, consistency, count, fileId, format, PAGE_MAX, path, session } from './message-fields.ts'
import { PATH_BYTES_MAX } from '../paths.ts'

const fileStatus = z.object({
  path: z.string(),
  /** Last part of the path; '' for the root. */
  name: z.string(),
  type: z.enum(['file', 'directory']),
  /** 0 for a directory. */
  sizeBytes: count,
  /** Log time of the commit (file) or of the last change of its entries (directory). */
  modifiedMs: z.number(),
  /** This and the next four fields are set only for files. */
  fileId: fileId.optional(),
  partitions: count.optional(),
  replication: count.optional(),
  format: format.optional(),
  partitionBytes: count.optional(),
  /** Only directories: number of entries. */
  children: count.optional(),
  /** Stored, not enforced. */
  mode: count.optional(),
  owner: z.string().optional(),
  group: z.string().optional(),
})
/** One entry of `ls`, or the answer of `stat`. */
export type FileEntry = z.infer<typeof fileStatus>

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
    consistency,
  }),
  reply: z.object({ entries: z.array(fileStatus), more: z.boolean(), asOf }),
})

export const namespaceStat = message({
  name: 'dht.namespace.stat',
  from: 'everyone',
  request: z.object({ path, consistency }),
  reply: fileStatus.extend({ asOf }),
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

const blockUsage = z.object({
  files: count,
  directories: count,
  blocks: count,
  /** Logical size, without replication. */
  sizeBytes: count,
  /** Size of all existing replicas. */
  storedBytes: count,
})
export type Usage = z.infer<typeof blockUsage>

export const namespaceUsage = message({
  name: 'dht.namespace.usage',
  from: 'everyone',
  request: z.object({ path, consistency }),
  reply: blockUsage.extend({ asOf }),
})
