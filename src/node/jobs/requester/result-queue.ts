import { JOBS, partialOf, type InputVersion, type PartialResult } from '../../../rdd/client.ts'

/** A result that is stored at its executor, and has yet to be fetched. */
export interface SealedResult {
  partition: number
  executor: string
  checksum: number
  sizeBytes: number
  /** The length of the accumulator updates at the end of the result. */
  updateBytes?: number
  inputs?: InputVersion
}

interface Offer {
  id: { partition: number }
  executor: string
  checksum: number
  sizeBytes: number
  updateBytes?: number | undefined
  inputs?: InputVersion
  inline?: Uint8Array | undefined
}

function bytesOf({ bytes, updates }: PartialResult): number {
  return bytes.byteLength + (updates?.byteLength ?? 0)
}

/**
 * Buffers the results that executors offer for one job, until `ResultFetcher` takes them. It accepts one per partition,
 * so retries and speculation duplicate no rows. When the buffer is full, results stay at their executors.
 */
export class ResultQueue {
  /** Partitions that the consumer has not got yet, ascending. */
  readonly #wanted: Set<number>
  readonly #ordered: boolean
  readonly #ready = new Map<number, PartialResult | SealedResult>()
  readonly #accepted = new Set<number>()
  /** Partition → the executor from which its sealed result could not be fetched, until another attempt offers it. */
  readonly #lost = new Map<number, string>()
  #waitingBytes = 0
  #wake: (() => void) | undefined

  constructor(partitions: readonly number[], ordered: boolean) {
    this.#wanted = new Set(partitions)
    this.#ordered = ordered
  }

  /** Queues an offered result. @returns true if the executor may drop it */
  offer(offer: Offer): boolean {
    const { partition } = offer.id
    if (this.#accepted.has(partition) || !this.#wanted.has(partition)) return true
    const { inline, updateBytes, inputs } = offer
    this.#lost.delete(partition)
    if (inline !== undefined && this.#waitingBytes + inline.byteLength <= JOBS.waitingResultBytes) {
      this.#waitingBytes += inline.byteLength
      this.#accepted.add(partition)
      this.#ready.set(partition, partialOf(partition, { bytes: inline, updateBytes, inputs }))
    } else {
      const { executor, checksum, sizeBytes } = offer
      const updates = updateBytes === undefined ? {} : { updateBytes }
      this.#ready.set(partition, {
        partition,
        executor,
        checksum,
        sizeBytes,
        ...updates,
        ...(inputs && { inputs }),
      })
    }
    this.#wake?.()
    return this.#accepted.has(partition)
  }

  /** Resolves with the next result, in partition order if the job is ordered; undefined after the last. */
  async next(): Promise<PartialResult | SealedResult | undefined> {
    for (;;) {
      const [lowest] = this.#wanted
      if (lowest === undefined) return undefined
      const partition = this.#ordered ? lowest : this.#ready.keys().next().value
      const result = partition === undefined ? undefined : this.#ready.get(partition)
      if (result !== undefined) {
        this.#ready.delete(result.partition)
        if ('bytes' in result) {
          this.#waitingBytes -= bytesOf(result)
          this.#wanted.delete(result.partition)
        }
        return result
      }
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
    }
  }

  /** The sealed result of this partition was fetched. Results of other attempts at it are dropped. */
  accept(partition: number): void {
    const offered = this.#ready.get(partition)
    if (offered !== undefined && 'bytes' in offered) this.#waitingBytes -= bytesOf(offered)
    this.#ready.delete(partition)
    this.#accepted.add(partition)
    this.#wanted.delete(partition)
  }

  /** Marks a sealed result as lost. @returns false if another attempt has already offered a replacement */
  lose(partition: number, executor: string): boolean {
    if (this.#ready.has(partition) || !this.#wanted.has(partition)) return false
    this.#lost.set(partition, executor)
    return true
  }

  /** The results that must be recomputed. */
  lost(): { partition: number; executor: string }[] {
    return Array.from(this.#lost, ([partition, executor]) => ({ partition, executor }))
  }

  accepted(): number[] {
    return [...this.#accepted].sort((a, b) => a - b)
  }

  complete(): boolean {
    return this.#wanted.size === 0
  }
}
