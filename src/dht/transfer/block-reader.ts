import { messageOf } from '../../base/caught-value.ts'
import { Backoff, hasCode, ShoalError, type AbortOptions, type PeerId } from '../../base/index.ts'
import type { FileOptions } from '../config.ts'
import type { FileServicePorts } from '../file-ports.ts'
import { HedgePolicy, type ReadCounts } from './hedge-policy.ts'
import { HedgedStream } from './hedged-stream.ts'
import { HolderRanking } from './holder-ranking.ts'
import { IdleTimeout } from './idle-timeout.ts'
import { SmallBlockReader, type BadReplicaListener } from './small-block-reader.ts'
import { blockRead } from '../messages/block-messages.ts'
import type { BlockStatus } from '../namespace-types.ts'
import { isBadReplica } from '../store/block-store.ts'
import { streamChecksums, type StreamChecksums } from '../store/stream-checksums.ts'

export interface BlockRange extends AbortOptions {
  /** First byte. @default 0 */
  start?: number
  /** One past the last byte. @default the end */
  end?: number
  /** Called when another peer is asked for the bytes. */
  onRemote?: (peer: PeerId) => void
}

/**
 * Reads one block from its nearest holder. On failure the next holder resumes at the next byte, so the reader sees each
 * byte once. A stalled read is hedged with a second holder. Holders verify each 64 KiB before sending it. A whole block
 * from another peer is also verified here against the committed SHA-256, BEFORE its last chunk is yielded.
 */
export class BlockReader {
  /** Reads many small blocks at once, with the same ranking of holders. */
  readonly small: SmallBlockReader
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #onBadReplica: BadReplicaListener
  readonly #ranking: HolderRanking
  readonly #policy: HedgePolicy

  constructor(ports: FileServicePorts, options: FileOptions, onBadReplica: BadReplicaListener) {
    this.#ports = ports
    this.#options = options
    this.#onBadReplica = onBadReplica
    this.#ranking = new HolderRanking(ports)
    this.#policy = new HedgePolicy(options)
    this.small = new SmallBlockReader(ports, options, this.#ranking, onBadReplica)
  }

  get counts(): ReadCounts {
    return { ...this.#policy.counts }
  }

  /** Errors: BLOCK_UNAVAILABLE naming the peers tried, CORRUPT_REPLICA, the signal's reason. */
  async *read(path: string, block: BlockStatus, range: BlockRange = {}): AsyncGenerator<Uint8Array, void> {
    const { start = 0, end = block.sizeBytes, signal } = range
    this.#policy.onRead()
    const progress: Progress = {
      at: start,
      end,
      whole: start === 0 && end === block.sizeBytes,
      hash: undefined,
      bad: new Set(),
      failures: new Map(),
    }
    using _ = { [Symbol.dispose]: () => endHash(progress) }
    // Jitter shortens a delay by up to half.
    const retryMs = 2 * this.#options.readRetryMs
    const backoff = new Backoff({ minMs: retryMs, maxMs: retryMs })
    let round = 0
    while (progress.at < end) {
      if (round === this.#options.readRounds) throw this.#unavailable(path, block, progress.failures)
      if (round > 0) await backoff.wait({ signal })
      round++
      for (const peer of this.#ranking.order(block)) {
        if (progress.bad.has(peer) || progress.at >= end) continue
        const from = progress.at
        if (peer !== this.#ports.transport.self) range.onRemote?.(peer)
        yield* this.#readFrom(peer, block, progress, signal)
        // Progress resets the retry count, or a long read would exhaust it.
        if (progress.at > from) round = 0
      }
    }
  }

  /** Reads from one holder. Ends without all bytes when the holder fails; `progress` says why. */
  async *#readFrom(
    peer: PeerId,
    block: BlockStatus,
    progress: Progress,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Uint8Array, void> {
    using stream = this.#stream(peer, block, progress, signal)
    try {
      yield* this.#checked(stream, block, progress)
    } catch (error) {
      signal?.throwIfAborted()
      this.#onFailed(stream.peer, block, progress, error)
      // Corrupt bytes have already been yielded, so failing over cannot help.
      if (hasCode(error, 'CORRUPT_REPLICA') && progress.hash === 'contradicted') throw error
    }
  }

  /** Yields the holder's bytes one chunk late, so that the last is withheld if verification fails. */
  async *#checked(
    stream: HedgedStream,
    block: BlockStatus,
    progress: Progress,
  ): AsyncGenerator<Uint8Array, void> {
    let held: Uint8Array | undefined
    for (;;) {
      const at = progress.at + (held?.length ?? 0)
      let chunk: Uint8Array | undefined
      try {
        chunk = await stream.next(at)
        if (chunk === undefined && at < progress.end)
          throw corrupt(block, stream.peer, 'it has too few bytes')
        if (chunk !== undefined && at + chunk.length > progress.end)
          throw corrupt(block, stream.peer, 'it has too many bytes')
      } catch (error) {
        // The holder has verified the buffered chunk, so yield it, unless it is the last, which needs the hash check.
        if (held !== undefined && at < progress.end) yield await deliver(progress, held)
        throw error
      }
      if (chunk === undefined) break
      if (held !== undefined) yield await deliver(progress, held)
      // Local reads are already verified on this machine, and a range cannot be checked against the block's hash.
      else if (progress.at === 0 && progress.whole && stream.peer !== this.#ports.transport.self)
        progress.hash ??= streamChecksums(block.sizeBytes, { withCrcs: false })
      held = chunk
    }
    if (held === undefined) return
    if (typeof progress.hash === 'object' && (await digest(progress.hash, held)) !== block.sha256) {
      // Failing over is possible only if nothing has been yielded yet.
      progress.hash = progress.at === 0 ? undefined : 'contradicted'
      throw corrupt(block, stream.peer, 'its bytes differ from the SHA-256 that was committed')
    }
    progress.at += held.length
    yield held
  }

  #stream(
    peer: PeerId,
    block: BlockStatus,
    progress: Progress,
    signal: AbortSignal | undefined,
  ): HedgedStream {
    const tried = new Set([peer])
    const parts = {
      policy: this.#policy,
      open: (source: PeerId, at: number, ended: AbortSignal, onProgress: () => void) => {
        const either = signal === undefined ? ended : AbortSignal.any([signal, ended])
        return this.#open(source, block, at, progress.end, either, onProgress)
      },
      spare: (at: number) => {
        if (at >= progress.end) return undefined
        // Hedge only to live holders; other peers are a last resort.
        const spare = this.#ranking
          .order(block)
          .find(
            other =>
              !tried.has(other) &&
              !progress.bad.has(other) &&
              block.holders.includes(other) &&
              this.#ports.isAlive(other),
          )
        if (spare !== undefined) tried.add(spare)
        return spare
      },
      rttMs: (source: PeerId) => {
        const { transport } = this.#ports
        const link = source === transport.self ? {} : transport.linkTo(source)
        return link && (link.rttMs ?? 0)
      },
      onSlow: (slow: PeerId) => this.#ranking.onSlow(slow),
      onFailed: (failed: PeerId, error: unknown) => this.#onFailed(failed, block, progress, error),
    }
    return new HedgedStream(parts, peer, progress.at)
  }

  #onFailed(peer: PeerId, block: BlockStatus, progress: Progress, error: unknown): void {
    progress.failures.set(peer, messageOf(error))
    if (hasCode(error, 'TIMEOUT')) this.#ranking.onSlow(peer)
    if (!isBadReplica(error)) return
    progress.bad.add(peer)
    this.#onBadReplica(peer, block)
  }

  async *#open(
    peer: PeerId,
    block: BlockStatus,
    start: number,
    end: number,
    signal: AbortSignal,
    report: () => void,
  ): AsyncGenerator<Uint8Array, void> {
    using _reading = this.#ranking.begin(peer)
    const { transport, store } = this.#ports
    const { blockId } = block
    const { readHeadTimeoutMs, readIdleMs } = this.#options
    const idle = new IdleTimeout(`block ${blockId} from ${this.#ports.nameOf(peer)}`, readIdleMs)
    if (peer === transport.self) {
      // A disk may hang too.
      yield* idle.watch(store.read(blockId, { start, end, signal }), signal)
      return
    }
    const onProgress = (): void => {
      idle.onProgress()
      report()
    }
    const options = { timeoutMs: readHeadTimeoutMs, signal, onProgress }
    const reply = await transport.call(peer, blockRead, { blockId, start, end }, options)
    yield* idle.watch(reply.body, signal)
  }

  #unavailable(path: string, block: BlockStatus, failures: ReadonlyMap<PeerId, string>): ShoalError {
    const tried = [...failures.keys()].map(peer => this.#ports.nameOf(peer))
    const reasons = [...failures].map(([peer, reason]) => `${this.#ports.nameOf(peer)}: ${reason}`)
    return new ShoalError(
      'BLOCK_UNAVAILABLE',
      { path, block: block.index, tried },
      `no peer could give partition ${block.index} of ${path} (${reasons.join('; ') || 'no holder is known'})`,
    )
  }
}

interface Progress {
  /** The next byte to yield. */
  at: number
  end: number
  /** True when all bytes of the block are read. */
  whole: boolean
  /** SHA-256 of the bytes yielded so far; undefined if the read is not verified as a whole. */
  hash: StreamChecksums | 'contradicted' | undefined
  /** Holders with a bad replica. */
  bad: Set<PeerId>
  /** By holder: what went wrong. */
  failures: Map<PeerId, string>
}

async function deliver(progress: Progress, chunk: Uint8Array): Promise<Uint8Array> {
  if (typeof progress.hash === 'object') await progress.hash.add(chunk)
  progress.at += chunk.length
  return chunk
}

async function digest(hash: StreamChecksums, last: Uint8Array): Promise<string> {
  await hash.add(last)
  return (await hash.finish()).sha256
}

function endHash({ hash }: Progress): void {
  if (typeof hash === 'object') hash[Symbol.dispose]()
}

function corrupt(block: BlockStatus, peer: PeerId, reason: string): ShoalError {
  return new ShoalError(
    'CORRUPT_REPLICA',
    { block: block.blockId, peer },
    `the replica of block ${block.blockId} on ${peer} is bad: ${reason}`,
  )
}
