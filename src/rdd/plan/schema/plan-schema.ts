import { z } from 'zod'
import { resourcesSchema } from '../../../base/resources-schema.ts'
import type { Comparison } from '../../../closure/index.ts'
import { SELECTION_DEPTH_MAX, type Selection } from '../../../rows/selection.ts'
import { CONDITION, JOBS } from '../../config.ts'
import type { BroadcastRef } from '../../shared/broadcast.ts'
import { BROADCAST } from '../../shared/shared-config.ts'
import { bytes, closureRef, count, SUFFIX_MAX, text } from './fields.ts'
import { fileRange, fragment, storedBlock, storedFile, tableVersion } from './fragment-schema.ts'

/** The format of plans. Fields are encoded in schema order, so reordering them changes the hashes of plans. */

/** Set if a save's `path` is a staging directory, and each task stores one file there: `part-00000` and this suffix. */
const partSuffix = z.string().max(SUFFIX_MAX).exactOptional()

/** Bounds the nesting of builtins. Ours nest two deep. */
const FUNCTION_DEPTH_MAX = 8

/**
 * A captured function of the user, or a built-in one by its name in `builtins.ts`. A builtin is created by calling its factory
 * with the functions that it wraps, then its plain arguments: `factory(...fns, ...args)`. A recursive type cannot be inferred.
 */
export type FunctionRef =
  | z.infer<typeof closureRef>
  | { kind: 'builtin'; name: string; fns?: readonly FunctionRef[]; args?: readonly unknown[] }

const functionRef = nestedFunctionRef(FUNCTION_DEPTH_MAX)

function nestedFunctionRef(depth: number): z.ZodType<FunctionRef> {
  const inner = depth === 0 ? z.never() : nestedFunctionRef(depth - 1)
  return z.discriminatedUnion('kind', [
    closureRef,
    z.object({
      kind: z.literal('builtin'),
      name: text,
      fns: z.array(inner).exactOptional(),
      args: z.array(z.unknown()).exactOptional(),
    }),
  ])
}

/** One narrow operator. The engine fuses adjacent ones into one loop. */
export const step = z.discriminatedUnion('op', [
  z.object({ op: z.literal('map'), fn: functionRef }),
  z.object({ op: z.literal('filter'), fn: functionRef }),
  /** `fn` returns any iterable; arrays take a fast path. */
  z.object({ op: z.literal('flatMap'), fn: functionRef }),
  /** `fn(iterator, partitionIndex)` returns any iterable. */
  z.object({ op: z.literal('mapPartitions'), fn: functionRef }),
  /**
   * For asynchronous work, such as service calls and external commands. `fn(batches, partitionIndex, signal)` maps an async
   * iterable of arrays to another. The signal aborts when no more output is needed.
   */
  z.object({ op: z.literal('stream'), fn: functionRef }),
  /** A stable sort of the whole partition by `by(element)`, in the default order (ordering.ts). */
  z.object({ op: z.literal('sort'), by: functionRef, ascending: z.boolean() }),
])

/** Maps keys to partitions. A shuffle is skipped if its input has an equal partitioner. */
export const partitioner = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('hash'), partitions: count }),
  /** `bounds`: at most partitions − 1 ascending keys, in the row codec. */
  z.object({ kind: z.literal('range'), partitions: count, bounds: bytes, ascending: z.boolean() }),
  /** A negative result is taken as the non-negative remainder. */
  z.object({ kind: z.literal('custom'), partitions: count, fn: functionRef }),
])

/** How a shuffle combines the values of a key. */
export const combine = z.discriminatedUnion('kind', [
  /** Pairs pass unchanged, in map-partition order. */
  z.object({ kind: z.literal('none') }),
  /** value × value → value, combined on the map side too. */
  z.object({ kind: z.literal('reduce'), fn: functionRef }),
  /** create(value) → C, mergeValue(C, value) → C, mergeCombiners(C, C) → C. */
  z.object({
    kind: z.literal('aggregate'),
    create: functionRef,
    mergeValue: functionRef,
    mergeCombiners: functionRef,
    mapSide: z.boolean(),
  }),
  /** All values of a key in one array, in map-partition order; never combined on the map side. */
  z.object({ kind: z.literal('group') }),
])

/** A byte range of one block. A line belongs to the split in which it begins. */
const splitOfFile = z.object({
  fileId: text,
  /** For error messages. Absent in plans that 0.1 stored. */
  path: text.exactOptional(),
  /** Index of the block in its file. */
  block: count,
  blockId: text,
  /** The range [start, end) within the block. */
  start: count,
  end: count,
  /** The length of the block, or of the file if several share the block. */
  blockBytes: count,
  /** Where the file begins in a shared block. All other positions are relative to it. */
  offset: count.exactOptional(),
  /** All blocks of an unsplittable (compressed or UTF-16) file. The range then spans all of them. */
  packed: z.array(storedBlock).exactOptional(),
  /** For sampling: only lines that begin in these ascending ranges [start, end) are read. */
  places: z.array(z.object({ start: count, end: count })).exactOptional(),
})

/** Compiled, because a plan has one for each small file. */
const moreSplits = z.compile(z.array(splitOfFile))

/** `more` lists subsequent small splits that the same task reads. */
export const split = splitOfFile.extend({ more: moreSplits.exactOptional() })

/** DISK_ONLY_3 has the most replicas. */
const COPIES_MAX = 3

export const cacheLevel = z.object({
  memory: z.boolean(),
  disk: z.boolean(),
  /** The number of peers that cache each partition. */
  copies: count.min(1).max(COPIES_MAX),
  /** Never evicted, because it cannot be recomputed (local checkpoint). */
  pinned: z.literal(true).exactOptional(),
  /** Its partitions have checksums, because a recomputation may give other rows. A pinned level implies this. */
  checked: z.literal(true).exactOptional(),
})

/** A `RowCondition` in a plan. Constants are in the row codec, because msgpack loses -0 and lone surrogates. */
export type PlannedCondition =
  | { op: 'and' | 'or'; parts: PlannedCondition[] }
  /** `startsWith` is `>=` with `isPrefix`. */
  | { op: Comparison; field: string; value: Uint8Array; getsTime?: true; isPrefix?: true }
  | { op: 'truthy' | 'falsy'; field: string }

function nestedCondition(depth: number): z.ZodType<PlannedCondition> {
  const parts = z.array(depth === 0 ? z.never() : nestedCondition(depth - 1)).max(CONDITION.partsMax)
  return z.discriminatedUnion('op', [
    z.object({ op: z.enum(['and', 'or']), parts }),
    z.object({ op: z.enum(['truthy', 'falsy']), field: text }),
    z.object({
      op: z.enum(['<', '<=', '>', '>=', '===', '!==', '==', '!=']),
      field: text,
      value: bytes.refine(({ length }) => length <= CONDITION.valueBytesMax),
      getsTime: z.literal(true).exactOptional(),
      isPrefix: z.literal(true).exactOptional(),
    }),
  ])
}

function nestedSelection(depth: number): z.ZodType<Selection> {
  const inner = depth === 1 ? z.never() : nestedSelection(depth - 1)
  return z.union([
    z.object({ fields: z.array(text), nested: z.array(z.tuple([text, inner])).exactOptional() }),
    z.object({ items: inner }),
  ])
}

/** What the optimizer has left out of a source's rows, or of the values that a shuffle carries. */
const pruning = z.object({
  /** Rows that are plain objects have only these fields, if they have them at all. @default all */
  fields: z.array(text).exactOptional(),
  /** Tasks may skip row groups in which no row meets this. */
  condition: nestedCondition(CONDITION.depthMax).exactOptional(),
  /** For a shuffle: its map side may flush a small table of records whose keys hardly repeat (flush-policy.ts). */
  flushesEarly: z.literal(true).exactOptional(),
  /** For display: how many of the source's files no partition reads. */
  skippedFiles: count.exactOptional(),
  /** For display: what needs whole rows, as in "describe (job.ts:12)". */
  wholeFor: text.exactOptional(),
  /** Those of `fields` that are not read whole. */
  nested: z.array(z.tuple([text, nestedSelection(SELECTION_DEPTH_MAX)])).exactOptional(),
  /** For display: the operator that keeps a shuffle whole, unless its function is declared pure. */
  mayBePure: text.exactOptional(),
})

const base = {
  /** For a source: the paths that `path` joins with commas, if one of them contains a comma. */
  paths: z.array(text).exactOptional(),
  /** Fixed in the plan, and independent of which peers are alive. */
  partitions: count,
  /** SHA-256 (32 hex digits) of the operator, its closures, its parents and, after a user function, the RDD's identity. */
  fingerprint: text,
  /** The known partitioning of the node's pairs. */
  partitioner: partitioner.exactOptional(),
  /** Whether executors cache the partitions that they compute. */
  cached: z.boolean(),
  /** @default in memory, one copy */
  level: cacheLevel.exactOptional(),
  /** For a local checkpoint or a checked level: by partition, the checksum of the copy that counts. Null where it is unknown. */
  checksums: z.array(count.nullable()).exactOptional(),
  /** The operator's public name, for explain and errors: "reduceByKey". */
  label: text,
  /** The call site: "job.ts:12". */
  at: text.exactOptional(),
  /** From `setName`, for explain and progress. */
  name: text.exactOptional(),
  pruning: pruning.exactOptional(),
}

const tolerance = z
  .object({ maxErrors: count.exactOptional(), ignoresCorruptFiles: z.literal(true).exactOptional() })
  .exactOptional()

export const node = z.discriminatedUnion('op', [
  z.object({
    ...base,
    op: z.literal('parallelize'),
    /** Encoded rows, or the block ranges that hold them (slices.ts). */
    slices: z.array(bytes.or(z.array(storedBlock))),
    /** By peer, the partitions that earlier jobs sent to it. */
    holders: z.record(text, z.array(count)).exactOptional(),
  }),
  /** Slice i holds start + k·step for k in [floor(i·n/p), floor((i+1)·n/p)), n = count. */
  z.object({ ...base, op: z.literal('range'), start: z.int(), step: z.int(), count }),
  z.object({
    ...base,
    op: z.literal('textFile'),
    path: text,
    splits: z.array(split),
    encoding: text.exactOptional(),
    strict: z.boolean().exactOptional(),
    tolerance,
    /** Parses each line as JSON. Invalid lines are dropped, unless `isStrict`. */
    json: z
      .object({
        decimals: z.enum(['number', 'string']).exactOptional(),
        folderColumns: z.boolean().exactOptional(),
        isImplicit: z.boolean().exactOptional(),
        filename: z.union([z.literal(true), text]).exactOptional(),
        isStrict: z.boolean().exactOptional(),
      })
      .exactOptional(),
  }),
  /** Partition p calls `read(FileInput, signal)` for each range of parts[p], which yields arrays of rows asynchronously. */
  z.object({
    ...base,
    op: z.literal('files'),
    path: text,
    files: z.array(storedFile),
    parts: z.array(z.array(fileRange)),
    read: functionRef,
    /** Set if the files are a snapshot of a Delta table. */
    table: tableVersion.exactOptional(),
    tolerance,
  }),
  z.object({
    ...base,
    op: z.literal('steps'),
    parent: count,
    steps: z.array(step),
    /** What each task that computes this node needs of its peer. */
    resources: resourcesSchema.exactOptional(),
  }),
  /** Concatenates the parents' partitions. */
  z.object({ ...base, op: z.literal('union'), parents: z.array(count) }),
  /** The only wide dependency: repartitions the pairs of `parent`, and yields [key, combined] rows. */
  z.object({ ...base, op: z.literal('shuffle'), parent: count, by: partitioner, combine }),
  /** Narrow: the parents have equal partitioners. Yields [key, [values of parent 0, values of parent 1, …]]. */
  z.object({ ...base, op: z.literal('cogroup'), parents: z.array(count).min(1) }),
  /** Partition p of m concatenates [floor(p·n/m), floor((p+1)·n/m)) of the parent's n partitions. */
  z.object({ ...base, op: z.literal('coalesce'), parent: count }),
  /** The parents have equal partition counts. `fn(iterators of the parents, partitionIndex)` returns any iterable. */
  z.object({ ...base, op: z.literal('zip'), parents: z.array(count).min(1), fn: functionRef }),
  /** All pairs [left, right]. Partition i·m + j combines left partition i with j of the m right ones. */
  z.object({ ...base, op: z.literal('cartesian'), parents: z.array(count).length(2) }),
  /** Partition p is partition kept[p] of the parent; ascending. */
  z.object({ ...base, op: z.literal('prune'), parent: count, kept: z.array(count) }),
  /** A local checkpoint: partitions cached under this fingerprint, without lineage. Always `cached`. */
  z.object({ ...base, op: z.literal('kept') }),
  /** Stands for the parent of a shuffle that an earlier job has written (omitted-lineage.ts). No task computes it. */
  z.object({ ...base, op: z.literal('omitted') }),
  /** SQL over stored files and over partitions of the parents. */
  z.object({ ...base, op: z.literal('fragment'), parents: z.array(count), fragment }),
])

/** What each partition of the last node returns to the requester, in the row codec. */
export const action = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('collect') }),
  /** One row: the number of elements. */
  z.object({ kind: z.literal('count') }),
  /** No row for an empty partition, else one. */
  z.object({ kind: z.literal('reduce'), fn: functionRef }),
  /** One row. `zero` is one encoded row, decoded again for each partition. */
  z.object({ kind: z.literal('fold'), zero: bytes, fn: functionRef }),
  /** The first rows; the loop stops there. */
  z.object({ kind: z.literal('take'), count }),
  /** No row. */
  z.object({ kind: z.literal('forEach'), fn: functionRef }),
  /** One row: the result of `fn(iterator, partitionIndex)`. */
  z.object({ kind: z.literal('partition'), fn: functionRef }),
  /** Writes String(element) + '\n' in UTF-8 to a part file of the directory `path`. One row: {file, bytes}. */
  z.object({
    kind: z.literal('saveText'),
    path: text,
    replication: count.exactOptional(),
    suffix: partSuffix,
  }),
  /** The same for elements that are already bytes. */
  z.object({
    kind: z.literal('saveBytes'),
    path: text,
    format: z.enum(['lines', 'csv', 'binary']),
    replication: count.exactOptional(),
    /** The elements are `SinkChunk`s that name their files, and `path` is a staging directory. */
    isNamed: z.boolean().exactOptional(),
    suffix: partSuffix,
  }),
])

/** The packages that a job's executors must have. */
export const packageNeeds = z
  .array(
    z.object({
      name: text,
      version: text.exactOptional(),
      root: text.exactOptional(),
      hasInnerClasses: z.literal(true).exactOptional(),
      isOptional: z.literal(true).exactOptional(),
    }),
  )
  .max(JOBS.packagesMax)

/** The manifest of a program's packages and files: its SHA-256, and its path in the mesh. */
export const bundle = z.object({ hash: text.regex(/^[0-9a-f]{64}$/), path: text })

/** The environment of a job's tasks. A worker serves only one environment in its lifetime. */
export const runtimeEnv = z.object({
  timeZone: text,
  variables: z.record(text, text).exactOptional(),
  /** Replaces `variables` in the stored plan of a detached job. The key is in the job's record. */
  encryptedVariables: bytes.exactOptional(),
  /** The variables that tasks must not find, although their peer has them. */
  absent: z.array(text).exactOptional(),
  /** The names of the program's other variables. A task that reads one of them fails unless its peer has it. */
  unsent: z.array(text).exactOptional(),
  bundle: bundle.exactOptional(),
  /** The session, if its tasks leave state in workers: own modules, or the result of a `setup`. */
  program: text.exactOptional(),
})

export const s3Keys = z.object({
  accessKeyId: text,
  secretAccessKey: text,
  sessionToken: text.exactOptional(),
})
export const s3Access = z.object({
  /** Absent for AWS itself. */
  endpoint: text.exactOptional(),
  region: text,
  /** If absent, each process uses its own. Only such a plan may be stored. */
  credentials: s3Keys.or(z.literal('anonymous')).exactOptional(),
})

export const broadcastRef: z.ZodType<BroadcastRef> = z.object({
  id: z.string(),
  // One extra byte identifies the encoding.
  sizeBytes: count.max(BROADCAST.valueBytesMax + 1),
  chunks: bytes,
  pieceBytes: count.min(1).max(BROADCAST.pieceBytesMax).exactOptional(),
})

export const plan = z.object({
  /** 1: stored by releases up to 0.2.0. 2: its closures are deserialized together. 3: as 2, in some plans that 0.4.0 stored. */
  version: z.literal([1, 2, 3]),
  nodes: z.array(node).min(1),
  /** Serialized closures, referenced by index. */
  closures: z.array(bytes),
  /** Registered classes, in dependency order. */
  classes: z
    .array(z.object({ id: text, closure: bytes }))
    .max(JOBS.classesMax)
    .exactOptional(),
  /** Packages that the closures import. Executors check them before the first task. Absent if there are none. */
  packages: packageNeeds.exactOptional(),
  /** The program's own modules that workers run first. `files`: absolute paths of the data files to put in the bundle. */
  modules: z
    .object({
      files: z.array(text),
      bytes,
      /** What tasks may lack on a peer of 0.8.0. The requester warns of it while the mesh has one. */
      upgradeWarnings: z.array(text).exactOptional(),
      /** Such a peer would compute with the old fields of an instance that the program has changed. */
      needsFields: z.literal(true).exactOptional(),
    })
    .exactOptional(),
  /** Added by the client of a mesh. Absent in plans of version 1, whose tasks have the environment of their peer. */
  runtimeEnv: runtimeEnv.exactOptional(),
  /** The requester's session, if it wants CPU profiles of the tasks. */
  profiledSession: text.exactOptional(),
  /**
   * Added on each run of a plan that reads from S3 or the web. It contains secrets unless the job is detached. `urls` has
   * those with a query or a password, by block id.
   */
  remote: z.object({ s3: s3Access.exactOptional(), urls: z.record(text, text) }).exactOptional(),
  action,
  /** Partitions of the last node to compute, ascending; all if absent. */
  only: z.array(count).exactOptional(),
  /** @default no limit */
  taskTimeoutMs: z.number().int().min(1).max(JOBS.taskTimeoutMaxMs).exactOptional(),
  /** The jobs of a pool are scheduled as one program. @default the session */
  pool: text.exactOptional(),
  /** For fragments that write a file as their result: each stops at a size, or sends its file while it writes it. */
  resultFiles: z.object({ bytesMax: count }).or(z.literal('streamed')).exactOptional(),
  /** False disables speculative attempts. */
  speculation: z.boolean().exactOptional(),
  /** Broadcasts that the closures refer to. They belong to the requester's session. */
  broadcasts: z.array(broadcastRef).exactOptional(),
  /** The ids of those that tasks may change. Each worker copies their values for the job. */
  changedBroadcasts: z.array(text).exactOptional(),
  /** Embedded broadcast values. Present, though possibly empty, in every job that outlives its requester. */
  values: z.array(z.object({ id: text, bytes })).exactOptional(),
  /** Ids of the accumulators that the closures add to. The requester holds their totals. */
  accumulators: z.array(text).exactOptional(),
  /** With it, a task delivers the accumulator updates of a partition before it caches that. Since mesh version 8. */
  actionId: text.exactOptional(),
})
