import { invariant, pack, ShoalError, toWire } from '../../../base/index.ts'
import type { PrintedLine, TaskOutcome } from '../../../rdd/index.ts'
import type { RunningTask } from './task-host.ts'
import { TaskStreams } from './task-streams.ts'
import { bytesOfChunk, type FromWorker, type PartChunk, type ToWorker } from '../worker/worker-protocol.ts'
import type { WorkerServices } from './worker-services.ts'

/** Made once: an error with its stack for each task would cost more than a trivial task does. */
const TASK_ENDED = new ShoalError('CANCELLED', { what: 'streams of an ended task' })

/**
 * Serves a running task's requests for blocks, shuffle buckets, cache space and saved output, on the peer's side.
 * `WorkerHandle` creates one for each task. Writes stay in order, and `end` releases the streams and reservations.
 */
export class TaskRequestHandler {
  readonly task: RunningTask
  readonly #services: WorkerServices
  readonly #post: (message: ToWorker) => void
  readonly #streams: TaskStreams
  /** Serializes the task's writes. Never rejects. */
  #written: Promise<void> = Promise.resolve()
  /** Counts of forwarded and suppressed output lines. */
  #printed = 0
  #suppressed = 0
  #readFrom: string | undefined
  #isOver = false

  constructor(task: RunningTask, services: WorkerServices, post: (message: ToWorker) => void) {
    this.task = task
    this.#services = services
    this.#post = post
    this.#streams = new TaskStreams(post)
  }

  stop(): void {
    this.#streams.end(new ShoalError('CANCELLED', { what: `task of ${this.task.jobId}` }))
  }

  end(): void {
    this.#isOver = true
    this.#services.taskOver(this.task)
    this.#streams.end(TASK_ENDED)
  }

  /** Adds the metrics that only the peer knows to the outcome. */
  completed(outcome: TaskOutcome): TaskOutcome {
    if ('metrics' in outcome && this.#printed + this.#suppressed > 0) {
      outcome.metrics.outputLines = this.#printed
      outcome.metrics.outputSuppressed = this.#suppressed
    }
    if ('metrics' in outcome && this.#readFrom !== undefined) outcome.metrics.readFrom = this.#readFrom
    return outcome
  }

  onMessage(
    message: Exclude<
      FromWorker,
      { type: 'ready' | 'ended' | 'retiring' | 'uncaught' | 'used' | `profile-${string}` }
    >,
  ): void {
    const { task } = this
    const services = this.#services
    switch (message.type) {
      case 'read-block': {
        const { stream, blockId, start, end, holders } = message
        void this.#streams.feed(stream, signal =>
          plain(
            services.readBlock(blockId, start, end, holders, signal, peer => {
              this.#readFrom = peer
            }),
          ),
        )
        break
      }
      case 'read-small':
        void this.#streams.feed(message.stream, signal => this.#smallBlocks(message.blockIds, signal))
        break
      case 'fetch-buckets': {
        const { stream, node, reduce, maps } = message
        void this.#streams.feed(stream, signal => {
          const locations = task.locations?.find(each => each.node === node)
          invariant(locations !== undefined, `the task has no locations of shuffle ${node}`)
          return services.fetchBuckets(locations, reduce, signal, maps)
        })
        break
      }
      case 'fetch-cached': {
        const { stream, key, holders } = message
        void this.#streams.feed(stream, signal => plain(services.fetchCached(key, holders, signal)))
        break
      }
      case 'file-piece': {
        const { stream, at, checksum, bytes } = message
        void this.#streams.feed(stream, signal =>
          receipt(() => services.sendFilePiece(task, { at, checksum, bytes }, signal)),
        )
        break
      }
      case 'updates': {
        const { stream, source, bytes } = message
        void this.#streams.feed(stream, () => receipt(() => services.sendUpdates(task, source, bytes)))
        break
      }
      case 'credit':
        this.#streams.credit(message.stream, message.bytes)
        break
      case 'close-stream':
        this.#streams.close(message.stream)
        break
      case 'reserve-cache':
        void this.#reserveCache(message)
        break
      case 'cache':
        services.cachePartition(task, message.content)
        break
      case 'printed':
        this.onPrinted(message.lines)
        break
      case 'calls':
        services.onCalls(task, message.counts)
        break
      case 'open-drafts':
        void this.#openDrafts(message.task)
        break
      case 'output':
      case 'drafted': {
        const chunk = message.type === 'output' ? message.bytes : message.piece
        this.#written = this.#written.then(() => this.#writeOutput(message.task, chunk))
        break
      }
    }
  }

  onPrinted(lines: PrintedLine[]): void {
    for (const line of lines) {
      if ('suppressed' in line) this.#suppressed += line.suppressed
      else this.#printed += 1
    }
    this.#services.onPrinted(this.task, lines)
  }

  async *#smallBlocks(blockIds: string[], signal: AbortSignal): AsyncGenerator<{ bytes: Uint8Array }> {
    const blocks = await this.#services.readSmallBlocks(blockIds, signal, peer => (this.#readFrom = peer))
    // Copied, because the buffer of a chunk is transferred.
    yield { bytes: new Uint8Array(pack(blocks)) }
  }

  /** The reservation belongs to the task, so it is released if the worker dies. */
  async #reserveCache(message: Extract<FromWorker, { type: 'reserve-cache' }>): Promise<void> {
    const { request, place, key, bytes } = message
    const granted = await this.#services.reserveCache(this.task, place, key, bytes)
    if (!this.#isOver) this.#post({ type: 'cache-reserved', request, granted })
  }

  async #openDrafts(task: number): Promise<void> {
    if (this.#isOver) return
    this.#post({ type: 'drafts-opened', task, place: await this.#services.openDrafts(this.task) })
  }

  async #writeOutput(task: number, chunk: PartChunk): Promise<void> {
    const taken = { type: 'output-taken', task, bytes: bytesOfChunk(chunk) } as const
    // A write after the attempt's end would open a part file that is never closed.
    if (this.#isOver) return
    try {
      await this.#services.writeOutput(this.task, chunk)
      this.#post(taken)
    } catch (error) {
      this.#post({ ...taken, error: toWire(error) })
    }
  }
}

/** A stream that tells the worker when something has been delivered. */
async function* receipt(deliver: () => Promise<void>): AsyncGenerator<{ bytes: Uint8Array }> {
  await deliver()
  yield { bytes: new Uint8Array() }
}

async function* plain(source: AsyncIterable<Uint8Array>): AsyncGenerator<{ bytes: Uint8Array }> {
  for await (const bytes of source) yield { bytes }
}
