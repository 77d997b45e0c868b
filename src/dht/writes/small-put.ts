import { setMaxListeners } from 'node:events'
import { hasCode } from '../../base/index.ts'
import { unleasedBlockId } from '../block-id.ts'
import { REPLICATION } from '../config.ts'
import { accepted, type FileServicePorts } from '../file-ports.ts'
import type { PutOutcome, PutReply } from '../messages/file-messages.ts'
import type { SmallFile } from '../namespace/namespace-commands.ts'
import type { NamespaceView } from '../namespace/namespace-view.ts'
import { ACKS_MIN, BlockWriter } from '../transfer/block-writer.ts'
import { ReplicaBatch } from '../transfer/replica-batch.ts'
import type { OpenFile } from './block-stream.ts'
import { Splitter } from './splitter.ts'
import { commitWrite } from './write-attempts.ts'
import { fileIdFor, type WriteContext, type WriteOptions } from './write-opening.ts'

/** Files of at most `SMALL_BLOCK_BYTES` take one log entry: first their blocks are written, without a lease, and then their names. */

/** A peer that has not heard of a leader for longer may not know where the block belongs. */
const STATE_AGE_MS_MAX = 3_000

/** @returns undefined when nothing became visible and the file must be written under a lease, which also finds the right error */
export async function putSmall(
  context: WriteContext,
  path: string,
  bytes: Uint8Array,
  options: WriteOptions,
): Promise<PutReply | undefined> {
  const { signal = new AbortController().signal } = options
  const written = await writeUnleased(context, path, bytes, options, signal)
  if (written === undefined) return undefined
  try {
    await commitWrite(context.ports, { type: 'put-file', ...written.entry }, path, { ...options, signal })
  } catch (error) {
    // The refusal has used up an attempt's number, so its client makes the next one.
    if (hasCode(error, 'LEASE_LOST') && options.attempt === undefined) return undefined
    throw error
  }
  return putReply(context.ports, written.file)
}

/** Stores many files with one request to each owner, and one log entry. */
export async function putMany(
  context: WriteContext,
  files: readonly { path: string; content: Uint8Array; options: WriteOptions }[],
  {
    signal: given,
    onProgress,
    writer,
  }: Pick<WriteOptions, 'writer'> & { signal: AbortSignal; onProgress: () => void },
): Promise<PutOutcome[]> {
  const { ports } = context
  const signal = AbortSignal.any([given])
  setMaxListeners(0, signal)
  // All writers start in this turn of the event loop, so they can share one view of the mesh.
  const [peers, asOf, appliedIndex] = [ports.peers(), ports.asOf(), ports.appliedIndex()]
  const seen = { ...ports, peers: () => peers, asOf: () => asOf, appliedIndex: () => appliedIndex }
  const batch = { ...context, ports: seen, sink: new ReplicaBatch(ports, context.options, context.sink) }
  const all = await Promise.all(
    files.map(({ path, content, options }) =>
      writeUnleased(batch, path, content, { ...options, onProgress }, signal),
    ),
  )
  const written = all.filter(each => each !== undefined)
  const command = {
    type: 'put-files',
    files: written.map(({ entry }) => entry),
    ...(writer !== undefined && { writer }),
  } as const
  // Without an entry of its own this peer may still see a file that was removed.
  if (written.length === 0) await ports.readBarrier({ signal })
  const refused =
    written.length === 0 ? [] : accepted(await ports.propose(command, { signal, isStoring: true })).refused
  const lost = new Set(refused.map(at => written[at]))
  return files.map(({ path, options }, at) => {
    const each = all[at]
    if (each === undefined || lost.has(each))
      return options.overwrite !== true && isFile(ports.namespace(), path) ? 'exists' : 'alone'
    return putReply(ports, each.file)
  })
}

/** Writes the file's block to its owners. Returns undefined if the file needs a lease. */
async function writeUnleased(
  { ports, options: defaults, sink }: WriteContext,
  path: string,
  bytes: Uint8Array,
  options: WriteOptions,
  signal: AbortSignal,
): Promise<{ entry: SmallFile; file: OpenFile } | undefined> {
  const { overwrite = false, parents = false, format = 'lines', replication = REPLICATION } = options
  const { partitionBytes = defaults.partitionBytes, onProgress } = options
  const isFresh = (ports.asOf().ageMs ?? Infinity) <= STATE_AGE_MS_MAX
  if (!isFresh || options.token !== undefined) return undefined
  if (!overwrite && ports.namespace().exists(path)) return undefined
  if (bytes.length > partitionBytes && new Splitter({ format, partitionBytes }).push(bytes).length > 1)
    return undefined

  const fileId = fileIdFor(ports, options)
  const entry: SmallFile = { path, fileId, overwrite, parents, format, replication, partitionBytes }
  if (bytes.length === 0)
    return { entry, file: { fileId, bytes: 0, blockCount: 0, degraded: 0, fullDisks: [] } }
  const leaseIndex = ports.appliedIndex()
  const blockId = unleasedBlockId(fileId, leaseIndex)
  const plan = { path, fileId, index: 0, blockId, leaseIndex, replication, onProgress }
  const writer = new BlockWriter(plan, defaults, ports, sink)
  try {
    await writer.write(bytes)
    const { sizeBytes, sha256, holders, degraded, fullDisks } = await writer.finish(signal)
    // All other peers seem dead. Only obtaining a lease proves that this peer is not the isolated one.
    if (holders.length < Math.min(ACKS_MIN, replication, ports.peers().length)) return undefined
    entry.block = { index: 0, blockId, sizeBytes, sha256, holders }
    const lacking = degraded ? { degraded: 1, fullDisks } : { degraded: 0, fullDisks: [] }
    return { entry, file: { fileId, bytes: sizeBytes, blockCount: 1, ...lacking } }
  } catch (error) {
    if (hasCode(error, 'UNDER_REPLICATED')) return undefined
    throw error
  }
}

/** The reply to a write that has just been committed. */
export function putReply(ports: FileServicePorts, file: OpenFile): PutReply {
  const { fileId, bytes, blockCount, degraded, fullDisks } = file
  const lacking = { ...(degraded > 0 && { degraded }), ...(fullDisks.length > 0 && { fullDisks }) }
  return { fileId, bytes, partitions: blockCount, index: ports.appliedIndex(), ...lacking }
}

function isFile(namespace: NamespaceView, path: string): boolean {
  return namespace.exists(path) && namespace.stat(path).type === 'file'
}
