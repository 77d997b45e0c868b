import { hasCode } from '../../base/index.ts'
import { newFileId, unleasedBlockId } from '../block-id.ts'
import { REPLICATION, SMALL_PUTS_SINCE, type FileOptions } from '../config.ts'
import { accepted, type FileServicePorts } from '../file-ports.ts'
import type { PutFile } from '../namespace/namespace-commands.ts'
import { ACKS_MIN, BlockWriter, type ReplicaSink, type WrittenBlock } from '../transfer/block-writer.ts'
import type { OpenFile } from './block-stream.ts'
import { Splitter } from './splitter.ts'
import { nearFileId, type WriteOptions } from './write-opening.ts'

/** A peer that has not heard of a leader for longer may not know where the block belongs. */
const STATE_AGE_MS_MAX = 3_000

/**
 * Stores a file of at most `SMALL_BLOCK_BYTES` with one log entry: first its block, without a lease, and then its name.
 * @returns undefined when nothing became visible and the file must be written under a lease, which also finds the right error
 */
export async function putSmall(
  parts: { ports: FileServicePorts; defaults: FileOptions; sink: ReplicaSink },
  path: string,
  bytes: Uint8Array,
  options: WriteOptions,
): Promise<OpenFile | undefined> {
  const { ports, defaults, sink } = parts
  const { overwrite = false, parents = false, format = 'lines', replication = REPLICATION } = options
  const { partitionBytes = defaults.partitionBytes, signal = new AbortController().signal } = options
  const isFresh = (ports.asOf().ageMs ?? Infinity) <= STATE_AGE_MS_MAX
  if (ports.meshVersion() < SMALL_PUTS_SINCE || !isFresh || options.token !== undefined) return undefined
  if (!overwrite && ports.namespace().exists(path)) return undefined
  if (new Splitter({ format, partitionBytes }).push(bytes).length > 1) return undefined

  const fileId = options.near === true ? nearFileId(ports, replication) : newFileId(ports.random)
  const command: PutFile = {
    type: 'put-file',
    path,
    fileId,
    overwrite,
    parents,
    format,
    replication,
    partitionBytes,
  }
  let written: WrittenBlock | undefined
  try {
    if (bytes.length > 0) {
      const leaseIndex = ports.appliedIndex()
      const blockId = unleasedBlockId(fileId, leaseIndex)
      const writer = new BlockWriter(
        { path, fileId, index: 0, blockId, leaseIndex, replication },
        defaults,
        ports,
        sink,
      )
      await writer.write(bytes)
      written = await writer.finish(signal)
      const { sizeBytes, sha256, holders } = written
      // All others seem dead. Only a lease shows that it is not this peer that is cut off.
      if (holders.length < Math.min(ACKS_MIN, replication, ports.peers().length)) return undefined
      command.block = { index: 0, blockId, sizeBytes, sha256, holders }
    }
    accepted(await ports.propose(command, { signal, isStoring: true }))
  } catch (error) {
    if (hasCode(error, 'UNDER_REPLICATED') || hasCode(error, 'LEASE_LOST')) return undefined
    throw error
  }
  const blockCount = written === undefined ? 0 : 1
  const fullDisks = written?.degraded === true ? written.fullDisks : []
  return { fileId, bytes: bytes.length, blockCount, degraded: written?.degraded === true ? 1 : 0, fullDisks }
}
