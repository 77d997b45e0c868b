import { z } from 'zod'
import { message } from '../../base/index.ts'
import { BATCH_FILES_MAX, SMALL_BLOCK_BYTES } from '../config.ts'
import { SEAMS } from '../namespace-types.ts'
import {
  asOf,
  blockId,
  consistency,
  count,
  fileId,
  format,
  offset,
  PAGE_MAX,
  path,
  peerId,
  session,
  sha256,
} from './message-fields.ts'

/** Partitions verified by one request: each may be read whole by all its holders. */
export const VERIFY_MAX = 16

/** Largest partition a client may ask for; the store takes blocks up to twice this (lines longer than a partition). */
const PARTITION_BYTES_MAX = 2 ** 30

const partitionPlace = z.object({
  index: count,
  blockId,
  /** Offset of its first byte in the file. */
  offset,
  bytes: count,
  /** True when it may end inside a record: one that was too long for a partition, or the next one has a `seam`. */
  midLine: z.boolean().optional(),
  /** It may begin inside a record, after an append or a `concat`. */
  seam: z.enum(SEAMS).optional(),
  /** An append wrote it, and a later one may merge it with its neighbours. */
  tail: z.boolean().optional(),
  sha256,
  slot: count,
  /** Who should have it, in order. */
  owners: z.array(peerId),
  /** Who has it, living ones first. */
  holders: z.array(peerId),
  /** Living holders. */
  live: count,
  wanted: count,
  /** True when at least `min(wanted, living peers)` holders live. */
  healthy: z.boolean(),
})
export type PartitionPlace = z.infer<typeof partitionPlace>

const putRequest = z.object({
  path,
  overwrite: z.boolean().optional(),
  /** Make missing directories. */
  parents: z.boolean().optional(),
  partitionBytes: z.int().positive().max(PARTITION_BYTES_MAX).optional(),
  format: format.optional(),
  replication: z.int().min(1).max(16).optional(),
  /** Names the upload, so that it can be taken up again. */
  token: z
    .string()
    .regex(/^[\w-]{1,64}$/)
    .optional(),
  /** The body begins behind this many partitions, which an earlier request of this token brought. */
  from: count.optional(),
  /** Keep what is recorded for a day, not only while bytes come. */
  keep: z.boolean().optional(),
  /** The sender has the whole body at hand, and it is at most 64 KiB. */
  small: z.boolean().optional(),
})
const putReply = z.object({
  fileId,
  /** Of the whole file. */
  bytes: count,
  partitions: count,
  /** Partitions that were committed with fewer copies than wanted; repair tops them up. */
  degraded: count.optional(),
  /** Names of the peers whose disks had no room for the copies that are missing. */
  fullDisks: z.array(z.string()).optional(),
  /** The log index at which the file became visible. */
  index: count,
})
export type PutReply = z.infer<typeof putReply>

/** Body: the bytes of the file. Unless it is small, it is refused before any byte is read when the path will not do. */
export const filePut = message({
  name: 'dht.file.put',
  from: 'everyone',
  bodyClass: 'ingress',
  request: putRequest,
  reply: putReply,
})

/**
 * Body: small files, one after the other. `exists`: another file has the path. `alone`: the file is not visible, and `dht.file.put`
 * stores it or says why not.
 */
export const filePutMany = message({
  name: 'dht.file.put.many',
  from: 'everyone',
  bodyClass: 'ingress',
  request: z.object({
    files: z
      .array(
        putRequest
          .omit({ token: true, from: true, keep: true, small: true })
          .extend({ bytes: count.max(SMALL_BLOCK_BYTES) }),
      )
      .max(BATCH_FILES_MAX),
  }),
  reply: z.object({ files: z.array(z.union([putReply, z.enum(['exists', 'alone'])])).max(BATCH_FILES_MAX) }),
})

export type PutOutcome = z.infer<typeof filePutMany.reply>['files'][number]

/** Body: the bytes to add. Refused before any byte is read when the path will not do, or another append is open. */
export const fileAppend = message({
  name: 'dht.file.append',
  from: 'everyone',
  bodyClass: 'ingress',
  request: z.object({
    path,
    /** The client can read files whose blocks begin inside records. */
    seams: z.boolean().optional(),
  }),
  reply: putReply.extend({
    /** Bytes that are new. */
    appended: count,
  }),
})
export type AppendReply = z.infer<typeof fileAppend.reply>

const spliceReply = z.object({ sizeBytes: count, partitions: count })
export type SpliceReply = z.infer<typeof spliceReply>

export const fileConcat = message({
  name: 'dht.file.concat',
  from: 'everyone',
  request: z.object({ path, sources: z.array(path), session }),
  reply: spliceReply,
})

export const fileTruncate = message({
  name: 'dht.file.truncate',
  from: 'everyone',
  request: z.object({ path, sizeBytes: count, skipTrash: z.boolean(), session }),
  reply: spliceReply,
})

const getRequest = z.object({
  path,
  /** First byte; negative counts from the end. @default 0 */
  start: z.int().optional(),
  /** One past the last byte; past the end means the end. @default the end */
  end: offset.optional(),
  /** Only this partition; `start` and `end` then count inside it. */
  partition: count.optional(),
  /** Refuse with NOT_FOUND unless the path still names this version (for reads that go on elsewhere). */
  fileId: fileId.optional(),
  consistency,
})
const getReply = z.object({
  fileId,
  /** Length of the body. */
  bytes: count,
  /** Where the body starts in the file or partition. */
  start: offset,
  /** Of the whole file. */
  sizeBytes: count,
  partitions: count,
  asOf,
})

/** Body of the reply: exactly `bytes` bytes, or an error. */
export const fileGet = message({
  name: 'dht.file.get',
  from: 'everyone',
  bodyClass: 'ingress',
  request: getRequest,
  reply: getReply,
})
export type GetReply = z.infer<typeof getReply>

export const fileLocate = message({
  name: 'dht.file.locate',
  from: 'everyone',
  request: z.object({
    path,
    startAt: count.optional(),
    limit: z.int().min(1).max(PAGE_MAX).optional(),
    consistency,
  }),
  reply: z.object({
    fileId,
    sizeBytes: count,
    partitions: count,
    /** Release 0.2.0 does not say it. */
    format: format.optional(),
    places: z.array(partitionPlace),
    /** True when there are partitions behind the last of `places`. */
    more: z.boolean(),
    asOf,
  }),
})

/** Paths of one request. The longest ones still fit into its head. */
export const LOCATE_SMALL_MAX = 128

/** Locates many files of at most one block. Any other path gets null, and `fileLocate` has its blocks or its error. */
export const fileLocateSmall = message({
  name: 'dht.file.locate.small',
  from: 'everyone',
  request: z.object({ paths: z.array(path).max(LOCATE_SMALL_MAX), consistency }),
  reply: z.compile(
    z.object({
      files: z
        .array(
          z
            .object({
              fileId,
              sizeBytes: count,
              format: format.optional(),
              partitions: z.array(partitionPlace).max(1),
            })
            .nullable(),
        )
        .max(LOCATE_SMALL_MAX),
      asOf,
    }),
  ),
})

const checkedBlock = z.object({
  index: count,
  blockId,
  bytes: count,
  wanted: count,
  holders: z.array(
    z.object({
      peer: peerId,
      name: z.string(),
      state: z.enum(['good', 'dead', 'corrupt', 'missing']),
      /** Of a holder that counts as living but did not answer: its state is `dead` until it does. */
      inDoubt: z.literal(true).optional(),
    }),
  ),
})
export type CheckedBlock = z.infer<typeof checkedBlock>

const checkedFile = z.object({
  path: z.string(),
  sizeBytes: count,
  replication: count,
  partitions: count,
  /** Blocks with fewer good copies than wanted, or than there are living peers; those without any are in `missing` instead. */
  underReplicated: count,
  missing: count,
  /** Blocks that every living peer holds, of which there are fewer than copies wanted. */
  short: count,
  /** Copies that their holders know to be bad. */
  corrupt: count,
  /** Copies whose holders count as living but did not answer, so they are not counted as good. Older peers do not say it. */
  inDoubt: count.optional(),
  blocks: z.array(checkedBlock).optional(),
})
export type CheckedFile = z.infer<typeof checkedFile>

/** How well the files under a path are kept: by the log, by who is alive and answers, and by what the holders say of their damaged copies. */
export const fileCheck = message({
  name: 'dht.file.check',
  from: 'everyone',
  request: z.object({
    path,
    /** A path: files behind it in the order of the walk. */
    startAfter: path.optional(),
    /** Name the blocks and their holders too. */
    blocks: z.boolean().optional(),
    /** Of a file with more blocks than one answer takes: those from here on. */
    startBlock: count.optional(),
    filesMax: z.int().min(1).max(PAGE_MAX).optional(),
    consistency,
  }),
  reply: z.object({
    files: z.array(checkedFile),
    more: z.boolean(),
    /** Then: what to name as `startAfter`; the last file, or an empty directory behind it. */
    next: path.optional(),
    /** Living peers that did not say what is damaged. */
    unheard: z.array(peerId),
    asOf,
  }),
})

const verifiedBlock = z.object({
  index: count,
  blockId,
  bytes: count,
  replicas: z.array(
    z.object({
      peer: peerId,
      name: z.string(),
      found: z.enum(['good', 'corrupt', 'missing', 'unknown']),
      now: z.enum(['good', 'reported', 'bad', 'unneeded', 'unknown']),
      /** Why it is unknown: the peer is dead, busy or does not answer. */
      reason: z.string().optional(),
    }),
  ),
})
export type VerifiedBlock = z.infer<typeof verifiedBlock>

/** Has the holders read their copies of a file's partitions and compare them with the committed hashes; bad ones are mended. */
export const fileVerify = message({
  name: 'dht.file.verify',
  from: 'everyone',
  request: z.object({
    path,
    startAt: count.optional(),
    limit: z.int().min(1).max(VERIFY_MAX).optional(),
    consistency,
  }),
  reply: z.object({ partitions: count, blocks: z.array(verifiedBlock), more: z.boolean(), asOf }),
})
