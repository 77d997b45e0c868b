import { ShoalError, toWire, type Logger, type PeerId, Backoff, slowdown } from '../../../base/index.ts'
import { JOBS, type InputVersion, type Requester, type TaskId } from '../../../rdd/index.ts'
import { EXECUTOR } from '../../config.ts'
import type { Deliver } from '../../access/mesh-access.ts'
import { inChunks } from '../shuffle/chunks.ts'
import type { OutputStore } from '../shuffle/output-store.ts'
import { ResultOffers, type Piggyback } from './result-offers.ts'

/** The job that a result belongs to. Its program may attach to another peer while results are pending. */
export interface ResultOwner {
  session: string
  requester: Requester
}

interface TaskResult {
  /** Undefined if the result is already in the `OutputStore`. */
  bytes: Uint8Array | undefined
  sizeBytes: number
  checksum: number
  rows: number
  updateBytes?: number
  inputs?: InputVersion
}

interface OfferRetry {
  backoff: Backoff
  pause?: { woken: AbortController; over: Promise<void> }
}

export interface ResultSenderParts {
  self: PeerId
  store: OutputStore
  deliver: Deliver
  withAnswer: Piggyback
  /** Called when a repeated offer is accepted. */
  onIdentityTaken(jobId: string, partition: number): Promise<void>
  /** Whether the job is still running. */
  wanted(jobId: string, owner: ResultOwner): boolean
  /** Aborts when the executor closes. */
  signal: AbortSignal
  log: Logger
}

/**
 * Delivers results for `OutcomeHandler` to the requester, the program that runs the job. Each is sealed (put in the
 * `OutputStore`) and then offered: a small one travels inside the offer, and the requester fetches a large one. A
 * result stays stored until the requester has it or the job ends, and a failed offer is retried.
 */
export class ResultSender {
  readonly #parts: ResultSenderParts
  readonly #offers: ResultOffers
  readonly #retries = new WeakMap<ResultOwner, OfferRetry>()
  /** Piggybacked results by job. They are offered again after a delay, since their delivery is unconfirmed. */
  readonly #unconfirmed = new Map<ResultOwner, (() => void)[]>()

  constructor(parts: ResultSenderParts) {
    this.#parts = parts
    this.#offers = new ResultOffers(parts.self, parts.deliver, parts.withAnswer)
  }

  /**
   * Returns true if the requester has the result, so that it need not be retained.
   * @param more Other tasks of the job are running here.
   */
  async send(
    owner: ResultOwner,
    jobId: string,
    id: TaskId,
    result: TaskResult,
    more: boolean,
  ): Promise<boolean> {
    const { store, log } = this.#parts
    const { bytes, checksum } = result
    const small = bytes !== undefined && bytes.byteLength <= JOBS.inlineResultBytes
    // Seal before offering, because the requester may fetch at once. The result of a job that has ended is dropped, or
    // it would leak.
    if (!this.#parts.wanted(jobId, owner)) await store.dropResult(jobId, id.partition)
    else if (bytes !== undefined) {
      await store.sealResult({ jobId, session: owner.session, id, checksum }, bytes)
    }
    try {
      const isTaken = await this.#offer(owner, jobId, id, result, small ? bytes : undefined, more)
      if (isTaken === true) {
        await store.dropResult(jobId, id.partition)
        return true
      }
      if (isTaken === undefined) this.#offerOnceMore(owner, jobId, id, { ...result, bytes: undefined })
    } catch (error) {
      log.debug({ jobId, error: toWire(error) }, 'could not send a result to the requester')
      void this.#offerAgain(owner, jobId, id, result)
    }
    return false
  }

  /** Retries the job's undelivered offers immediately. */
  requesterMoved(owner: ResultOwner): void {
    this.#retries.get(owner)?.pause?.woken.abort()
    this.#offerUnconfirmed(owner)
  }

  /** Schedules a second offer of a piggybacked result. Most jobs end before it is due. */
  #offerOnceMore(owner: ResultOwner, jobId: string, id: TaskId, result: TaskResult): void {
    const offer = (): void => void this.#offerAgain(owner, jobId, id, result, true)
    const known = this.#unconfirmed.get(owner)
    if (known !== undefined) {
      known.push(offer)
      return
    }
    this.#unconfirmed.set(owner, [offer])
    setTimeout(() => this.#offerUnconfirmed(owner), EXECUTOR.reofferAfterMs * slowdown()).unref()
  }

  #offerUnconfirmed(owner: ResultOwner): void {
    const unconfirmed = this.#unconfirmed.get(owner) ?? []
    this.#unconfirmed.delete(owner)
    for (const offer of unconfirmed) offer()
  }

  /** The body of an answer to `rdd.result.fetch`. */
  async serve(head: { jobId: string; partition: number }): Promise<{
    head: { sizeBytes: number; checksum: number }
    body: AsyncIterable<Uint8Array>
  }> {
    const sealed = await this.#parts.store.result(head.jobId, head.partition)
    if (sealed === undefined) {
      const text = `the result of partition ${head.partition} of job ${head.jobId} is not here (any more)`
      throw new ShoalError('JOB_UNKNOWN', { job: head.jobId }, text)
    }
    const { sizeBytes, checksum, pieces } = sealed
    return { head: { sizeBytes, checksum }, body: chunksOf(pieces) }
  }

  async #offer(
    owner: ResultOwner,
    jobId: string,
    id: TaskId,
    { sizeBytes, checksum, rows, updateBytes, inputs }: TaskResult,
    inline: Uint8Array | undefined,
    more: boolean,
  ): Promise<boolean | undefined> {
    const offer = {
      id,
      checksum,
      rows,
      sizeBytes,
      ...(updateBytes === undefined ? {} : { updateBytes }),
      ...(inputs && { inputs }),
      ...(inline === undefined ? {} : { inline }),
    }
    return await this.#offers.offer(owner, jobId, offer, more)
  }

  /** Retries with backoff until the offer arrives or the result is dropped. */
  async #offerAgain(
    owner: ResultOwner,
    jobId: string,
    id: TaskId,
    result: TaskResult,
    isDue = false,
  ): Promise<void> {
    const { signal, store } = this.#parts
    for (let tries = 0; !signal.aborted; tries++) {
      if (tries > 0 || !isDue) await this.#pause(owner)
      if (!this.#parts.wanted(jobId, owner) || !store.hasResult(jobId, id.partition)) return
      try {
        const isTaken = await this.#offer(owner, jobId, id, result, undefined, true)
        if (isTaken === undefined) continue
        this.#retries.get(owner)?.backoff.reset()
        if (isTaken) await this.#parts.onIdentityTaken(jobId, id.partition)
        return
      } catch {
        // Still unreachable. The session's lease decides when to give up.
      }
    }
  }

  /** The offers of a job wait together, so that they share their messages and count as one retry. */
  async #pause(owner: ResultOwner): Promise<void> {
    const retry: OfferRetry = this.#retries.get(owner) ?? {
      backoff: new Backoff({ minMs: EXECUTOR.offerRetryMs, maxMs: EXECUTOR.offerRetryMaxMs }),
    }
    this.#retries.set(owner, retry)
    if (retry.pause === undefined) {
      const woken = new AbortController()
      const signal = AbortSignal.any([this.#parts.signal, woken.signal])
      const end = (): void => void delete retry.pause
      retry.pause = { woken, over: retry.backoff.wait({ signal }).then(end, end) }
    }
    await retry.pause.over
  }
}

async function* chunksOf(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) yield* inChunks(piece)
}
