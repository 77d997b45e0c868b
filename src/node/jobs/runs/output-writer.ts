import { ignoring, sleep, toWire, withDeadline, type Logger } from '../../../base/index.ts'
import type { FileClient } from '../../../dht/client.ts'
import type { AttemptId } from '../../run-identity.ts'
import { RUN_OUTPUT, RUNS } from '../../run-config.ts'
import { segmentPath, type Segment } from './run-output.ts'

/**
 * Stores what a submitted program prints for `ProgramHost`, in numbered files (*segments*) of which the first and the
 * latest are retained. The program never waits: while the mesh is slow or has no leader, they stay in memory.
 */
export class OutputWriter {
  readonly #id: AttemptId
  readonly #files: Pick<FileClient, 'put' | 'rm'>
  readonly #log: Logger
  /** Segments with unstored pieces, by number. */
  readonly #changed = new Map<number, Segment>()
  /** The numbers of the segments that may exist in the mesh. */
  readonly #stored = new Set<number>()
  #current: { number: number; pieces: Segment; chars: number } = { number: 0, pieces: [], chars: 0 }
  /** The pieces of the current segment that readers may have seen, and that therefore no longer grow. */
  #sealed = 0
  #storing: Promise<void> | undefined
  readonly #abandoned = new AbortController()

  constructor(id: AttemptId, files: Pick<FileClient, 'put' | 'rm'>, log: Logger) {
    this.#id = id
    this.#files = files
    this.#log = log
  }

  write(stream: Segment[number][0], text: string): void {
    for (let at = 0; at < text.length;) {
      if (this.#current.chars >= RUN_OUTPUT.segmentChars) this.#beginSegment()
      const { number, pieces, chars } = this.#current
      let end = at + RUN_OUTPUT.segmentChars - chars
      // The two halves of a character stay together.
      if ((text.codePointAt(end - 1) ?? 0) > 0xffff) end += 1
      const part = text.slice(at, end)
      const last = pieces.length > this.#sealed ? pieces.at(-1) : undefined
      if (last?.[0] === stream) last[1] += part
      else pieces.push([stream, part])
      this.#current.chars += part.length
      this.#changed.set(number, pieces)
      at = end
    }
    this.#storing ??= this.#storeAll()
  }

  /** Resolves when all output is stored, or when that has taken too long or the signal aborts. */
  async close(signal: AbortSignal): Promise<void> {
    using deadline = withDeadline('storing the output of a run', RUN_OUTPUT.closeMs, signal)
    if (deadline.aborted) this.#abandoned.abort()
    deadline.addEventListener('abort', () => this.#abandoned.abort())
    await this.#storing
  }

  #beginSegment(): void {
    this.#current = { number: this.#current.number + 1, pieces: [], chars: 0 }
    this.#sealed = 0
    for (const number of this.#changed.keys()) if (!this.#isRetained(number)) this.#changed.delete(number)
  }

  #isRetained(number: number): boolean {
    return number === 0 || number > this.#current.number - RUN_OUTPUT.segmentsMax + 1
  }

  async #storeAll(): Promise<void> {
    const { signal } = this.#abandoned
    do {
      try {
        await sleep(RUN_OUTPUT.everyMs, { signal })
        await this.#storeChanges()
      } catch (error) {
        this.#log.debug({ ...this.#id, error: toWire(error) }, 'the output of a run is not stored yet')
      }
    } while (this.#changed.size > 0 && !signal.aborted)
    this.#storing = undefined
  }

  /** In order, and it stops at a segment that has grown meanwhile, because readers never return to an earlier one. */
  async #storeChanges(): Promise<void> {
    const pathOf = (number: number): string => segmentPath(this.#id.runId, this.#id.attempt, number)
    using signal = withDeadline('storing the output of a run', RUNS.requestTimeoutMs, this.#abandoned.signal)
    for (const [number, pieces] of new Map(this.#changed)) {
      const count = pieces.length
      if (number === this.#current.number) this.#sealed = count
      this.#stored.add(number)
      const options = { overwrite: true, parents: true, format: 'binary', signal } as const
      await this.#files.put(pathOf(number), Buffer.from(JSON.stringify(pieces)), options)
      if (pieces.length > count) break
      this.#changed.delete(number)
    }
    for (const number of [...this.#stored].filter(each => !this.#isRetained(each))) {
      await this.#files.rm(pathOf(number), { skipTrash: true, signal }).catch(ignoring('NOT_FOUND'))
      this.#stored.delete(number)
    }
  }
}
