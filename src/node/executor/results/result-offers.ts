import { ShoalError, type PeerId } from '../../../base/index.ts'
import { JOBS, resultReady, type Requester, type ResultOffer } from '../../../rdd/index.ts'
import { EXECUTOR } from '../../config.ts'
import type { Deliver } from '../../access/mesh-access.ts'

/** Attaches results to a reply that their program is waiting for. Returns false if there is none. */
export type Piggyback = (ready: { jobId: string; results: ResultOffer[] }) => boolean

interface OfferBatch {
  owner: { requester: Requester }
  offers: { offer: ResultOffer; answer: PromiseWithResolvers<boolean> }[]
  inlineBytes: number
  timer: NodeJS.Timeout | undefined
}

/**
 * Sends the offers of `ResultSender`: notices to the requester (the program that runs the job) that a result is ready.
 * A job's offers are batched, because messages would cost more than tiny tasks do. Retries are left to the caller.
 */
export class ResultOffers {
  readonly #self: PeerId
  readonly #deliver: Deliver
  readonly #withAnswer: Piggyback
  /** By job; bounded by the tasks that the leader lets this executor have. */
  readonly #batches = new Map<string, OfferBatch>()

  constructor(self: PeerId, deliver: Deliver, withAnswer: Piggyback = () => false) {
    this.#self = self
    this.#withAnswer = withAnswer
    this.#deliver = deliver
  }

  /**
   * Resolves to whether the requester has the result, or undefined if that is unconfirmed. Rejects if it is
   * unreachable.
   * @param owner Its requester may change until the offer is sent.
   * @param more Other tasks of the job are running here, so wait briefly to batch their offers.
   */
  async offer(
    owner: { requester: Requester },
    jobId: string,
    offer: ResultOffer,
    more: boolean,
  ): Promise<boolean | undefined> {
    if (this.#withAnswer({ jobId, results: [offer] })) return undefined
    let batch = this.#batches.get(jobId)
    if (batch === undefined) {
      batch = { owner, offers: [], inlineBytes: 0, timer: undefined }
      this.#batches.set(jobId, batch)
    }
    const answer = Promise.withResolvers<boolean>()
    batch.offers.push({ offer, answer })
    batch.inlineBytes += offer.inline?.byteLength ?? 0
    const full =
      batch.offers.length >= JOBS.offersMax ||
      batch.inlineBytes > EXECUTOR.offerBytesMax - JOBS.inlineResultBytes
    if (full || !more) void this.#send(jobId, batch)
    else batch.timer ??= setTimeout(() => void this.#send(jobId, batch), EXECUTOR.offerLingerMs)
    return await answer.promise
  }

  async #send(jobId: string, { owner, offers, timer }: OfferBatch): Promise<void> {
    clearTimeout(timer)
    this.#batches.delete(jobId)
    const { requester } = owner
    try {
      const { taken } = await this.#deliver(requester, resultReady, {
        jobId,
        epoch: requester.epoch,
        executor: this.#self,
        results: offers.map(({ offer }) => offer),
      })
      if (taken.length !== offers.length)
        throw new ShoalError('BAD_MESSAGE', {
          type: resultReady.name,
          reason: `${offers.length} results were offered and ${taken.length} answered for`,
        })
      for (const [index, { answer }] of offers.entries()) answer.resolve(taken[index]!)
    } catch (error) {
      for (const { answer } of offers) answer.reject(error)
    }
  }
}
