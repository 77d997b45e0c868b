import { ShoalError, type AbortOptions, type FileId } from '../../base/index.ts'
import { newFileId } from '../block-id.ts'
import type { BlockRange } from '../transfer/block-reader.ts'
import type { ReplicaSink } from '../transfer/block-writer.ts'
import { REPLICATION, type FileOptions } from '../config.ts'
import { accepted, replicaTargets, type FileServicePorts } from '../file-ports.ts'
import type { BlockStatus, FileFormat, Seam } from '../namespace-types.ts'
import { slotOf } from '../slots/ring.ts'
import type { WriteAttempt } from '../messages/file-messages.ts'
import { attemptFileId } from './write-attempts.ts'
import { abandonWrite, type WriteGrant } from './write-lease.ts'

/** What all writers of a peer share. */
export interface WriteContext {
  ports: FileServicePorts
  options: FileOptions
  sink: ReplicaSink
  readBlock: ReadBlock
}

export interface AppendOptions extends AbortOptions {
  /** Called while replicas make progress, during which the source may not be read. */
  onProgress?: (() => void) | undefined
  /** Lets the client settle this write at another peer. */
  attempt?: WriteAttempt | undefined
  /** Lets the log refuse the commit of a client that it has fenced. */
  writer?: string | undefined
}

export interface WriteOptions extends AppendOptions {
  /** Atomically replace an existing file on commit. @default false: ALREADY_EXISTS */
  overwrite?: boolean | undefined
  /** Create missing parent directories. @default false: NOT_FOUND */
  parents?: boolean | undefined
  /** @default 'lines' */
  format?: FileFormat | undefined
  /** @default 33_554_432 */
  partitionBytes?: number | undefined
  /** Replication factor, 1–16. @default 3 */
  replication?: number | undefined
  /** Place a replica of the first block on this peer, which saves a transfer. @default false: random placement */
  near?: boolean | undefined
  /** With `near`: the file may have several blocks, so place the next few on this peer too. @default false */
  isLarge?: boolean | undefined
  /**
   * Makes the upload resumable: its recorded blocks survive an interruption. 1–64 of `[0-9A-Za-z_-]`.
   * @default none: an interrupted write is abandoned
   */
  token?: string | undefined
  /** With a token: the number of blocks already recorded, which the source omits. @default 0: start over */
  from?: number | undefined
  /** With a token: retain a partial upload for `resumableLeaseMs`. @default false: for the ordinary lease */
  keep?: boolean | undefined
}

/** A granted write, with its storage settings and its starting position. */
export interface WriteOpening extends WriteGrant {
  path: string
  /** A log index at which the lease existed; it fences the block writes. */
  leaseIndex: number
  format: FileFormat
  partitionBytes: number
  replication: number
  /** First block that is written. */
  from: number
  /** Bytes before it. */
  bytesBefore: number
  /** The file size that readers see until the commit; 0 for a new file. */
  visibleBytes: number
  /** For an append: the bytes of the trailing blocks that it rewrites. */
  prefix?: AsyncIterable<Uint8Array>
  /** Where in a record the first block begins. */
  seam?: Seam | undefined
  /** The write id of all its blocks. @default a random one for each */
  writeId?: string
  /** The commit carries the last blocks, which saves a log entry. */
  commitsBlocks?: boolean
  /** The writer records blocks often, and keeps the write open when it fails. */
  isResumable: boolean
}

/** Reads one block of a file, from wherever it is. */
export type ReadBlock = (path: string, block: BlockStatus, range: BlockRange) => AsyncIterable<Uint8Array>

/** Opens a new file, or resumes the interrupted upload with the same token. */
export async function openWrite(
  { ports, options: defaults }: WriteContext,
  path: string,
  options: WriteOptions,
): Promise<WriteOpening> {
  const { overwrite = false, parents = false, format = 'lines', replication = REPLICATION } = options
  const { token, from = 0, keep = false, signal, partitionBytes = defaults.partitionBytes } = options
  signal?.throwIfAborted()
  const leaseMs = token !== undefined && keep ? defaults.resumableLeaseMs : defaults.leaseMs
  const fileId = fileIdFor(ports, options)
  const propose = async (): Promise<{ fileId: FileId; lease: number; blocks: number }> => {
    const file = { path, fileId, leaseMs, overwrite, parents, format, replication, partitionBytes }
    const command = { type: 'begin-file' as const, ...file, ...(token !== undefined && { token }) }
    const granted = await ports.propose(command, { signal, isStoring: true }).catch((error: unknown) => {
      // The lease may or may not have been granted. With a token, the next attempt takes it over.
      if (token === undefined) abandonWrite(ports, fileId)
      throw error
    })
    return accepted(granted)
  }
  let begun = await propose()
  if (from === 0 && begun.blocks > 0) {
    // The recorded blocks were split differently, or are too few to be worth resuming, so start over.
    const { fileId: old, lease } = begun
    accepted(await ports.propose({ type: 'abandon-file', fileId: old, lease }, { signal, isStoring: true }))
    begun = await propose()
  }
  if (begun.blocks < from) {
    throw new ShoalError(
      'LEASE_LOST',
      { path },
      `of the upload to ${path} ${begun.blocks} partitions are stored, not ${from}; check its progress and resume from there`,
    )
  }
  const recorded = from === 0 ? [] : (ports.namespace().openWrite(begun.fileId)?.blocks ?? [])
  return {
    path,
    fileId: begun.fileId,
    lease: begun.lease,
    leaseMs,
    leaseIndex: ports.appliedIndex(),
    format,
    partitionBytes,
    replication,
    from,
    bytesBefore: recorded.reduce((sum, block) => (block.index < from ? sum + block.sizeBytes : sum), 0),
    visibleBytes: 0,
    isResumable: token !== undefined,
  }
}

/** Chooses the id of a new file. */
export function fileIdFor(ports: FileServicePorts, options: WriteOptions): FileId {
  const { attempt, near, isLarge, replication = REPLICATION } = options
  if (attempt !== undefined) return attemptFileId(attempt.session)
  return near === true
    ? localFileId(ports, replication, isLarge === true ? LOCAL_BLOCKS : 1)
    : newFileId(ports.random)
}

/** Random ids tried: enough for hundreds of peers. A peer that stores no blocks never finds a match. */
const LOCAL_DRAWS_MAX = 1024
/** 128 MiB by default, which HDFS also keeps on the writer's machine. The rest of a file is spread over all peers. */
const LOCAL_BLOCKS = 4

/**
 * Placement follows from the file id, so this samples ids for one whose first `blocks` are local (best effort).
 */
export function localFileId(ports: FileServicePorts, replication: number, blocks = 1): FileId {
  const { slotCount } = ports.slots()
  const { self } = ports.transport
  const draw = (): { fileId: FileId; near: number } => {
    const fileId = newFileId(ports.random)
    let near = 0
    while (
      near < blocks &&
      replicaTargets(ports, slotOf(fileId, near, slotCount), replication).includes(self)
    )
      near++
    return { fileId, near }
  }
  let best = draw()
  for (let draws = 1; draws < LOCAL_DRAWS_MAX && best.near < blocks; draws++) {
    const next = draw()
    if (next.near > best.near) best = next
  }
  return best.fileId
}
