import { bodyOf, raceAbort, ShoalError, WholeBody, type PeerId } from '../../base/index.ts'
import { unleasedIndexOf } from '../block-id.ts'
import { BATCH_BYTES_MAX, BATCH_FILES_MAX, PACK_BLOCKS_MIN, type FileOptions } from '../config.ts'
import type { FileServicePorts } from '../file-ports.ts'
import { blockWriteMany, type ReplicaOutcome } from '../messages/block-messages.ts'
import type { SmallBlock } from '../store/block-store.ts'
import type { ReplicaSink } from './block-writer.ts'
import type { ReplicaStream, SendReplica } from './replicator.ts'

interface Waiting {
  stream: ReplicaStream
  body: WholeBody
  outcome: PromiseWithResolvers<ReplicaOutcome[]>
}

/**
 * Batches small blocks: the replicas sent to one peer in one turn of the event loop share a request and a pack. Each
 * writer still handles the failures of its own block.
 */
export class ReplicaBatch implements ReplicaSink {
  readonly askToCopy: ReplicaSink['askToCopy']
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #single: SendReplica
  readonly #open = new Map<PeerId, { replicas: Waiting[]; bytes: number }>()

  constructor(ports: FileServicePorts, options: FileOptions, sink: ReplicaSink) {
    this.#ports = ports
    this.#options = options
    this.#single = sink.send
    this.askToCopy = sink.askToCopy
  }

  readonly send: SendReplica = stream => {
    const { to, body } = stream
    if (!(body instanceof WholeBody) || stream.next !== undefined) return this.#single(stream)
    let batch = this.#open.get(to)
    if (
      batch === undefined ||
      batch.replicas.length === BATCH_FILES_MAX ||
      batch.bytes + body.sizeBytes > BATCH_BYTES_MAX
    ) {
      const begun = (batch = { replicas: [], bytes: 0 })
      this.#open.set(to, begun)
      setImmediate(() => {
        if (this.#open.get(to) === begun) this.#open.delete(to)
        this.#flush(to, begun.replicas)
      })
    }
    const outcome = Promise.withResolvers<ReplicaOutcome[]>()
    batch.replicas.push({ stream, body, outcome })
    batch.bytes += body.sizeBytes
    return outcome.promise
  }

  #flush(to: PeerId, replicas: readonly Waiting[]): void {
    if (replicas.length < PACK_BLOCKS_MIN) {
      for (const { stream, outcome } of replicas) outcome.resolve(this.#single(stream))
      return
    }
    this.#write(to, replicas).then(
      stored => {
        for (const [at, { outcome }] of replicas.entries()) outcome.resolve(stored.slice(at, at + 1))
      },
      (error: unknown) => {
        for (const { outcome } of replicas) outcome.reject(error)
      },
    )
  }

  async #write(to: PeerId, replicas: readonly Waiting[]): Promise<ReplicaOutcome[]> {
    const { transport, store } = this.#ports
    const blocks = replicas.map(({ stream: { block }, body }) => ({
      blockId: block.blockId,
      bytes: body.sizeBytes,
      ...(unleasedIndexOf(block.blockId) === undefined && { leaseIndex: block.leaseIndex }),
    }))
    const bytes = Buffer.concat(replicas.flatMap(({ body }) => body.chunks))
    const signal = whenAllAborted(replicas.map(({ stream }) => stream.signal))
    if (to === transport.self) {
      const stored = await raceAbort(store.writeMany(splitBlocks(blocks, bytes)), signal)
      return stored.map(({ sizeBytes, sha256 }) => ({ peer: to, bytes: sizeBytes, sha256 }))
    }
    const onProgress = (): void => {
      for (const { stream } of replicas) stream.onProgress()
    }
    const options = { body: bodyOf(bytes), timeoutMs: this.#options.blockWriteTimeoutMs, signal, onProgress }
    const { head } = await transport.call(to, blockWriteMany, { blocks }, options)
    return head.blocks.map(stored => ({ peer: to, ...stored }))
  }
}

/** Splits a body into its concatenated parts. @throws BAD_MESSAGE if their sizes do not add up */
export function splitBody(type: string, parts: readonly { bytes: number }[], body: Uint8Array): Uint8Array[] {
  let at = 0
  const pieces = parts.map(({ bytes }) => body.subarray(at, (at += bytes)))
  if (at === body.length) return pieces
  throw new ShoalError('BAD_MESSAGE', { type, reason: `its body has ${body.length} bytes, not ${at}` })
}

export function splitBlocks(
  blocks: readonly { blockId: SmallBlock['blockId']; bytes: number }[],
  body: Uint8Array,
): SmallBlock[] {
  return splitBody(blockWriteMany.name, blocks, body).map((bytes, at) => ({
    blockId: blocks[at]!.blockId,
    bytes,
  }))
}

/** Listens to one signal at a time. */
function whenAllAborted(signals: readonly AbortSignal[]): AbortSignal {
  const all = new AbortController()
  const watch = (): void => {
    const wanted = signals.find(signal => !signal.aborted)
    if (wanted === undefined) all.abort(signals[0]?.reason)
    else wanted.addEventListener('abort', watch, { once: true })
  }
  watch()
  return all.signal
}
