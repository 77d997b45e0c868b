import { Backoff, ShoalError, toWire, type Logger } from '../../../base/index.ts'
import { ACCUMULATOR, accumulatorUpdates, attemptKey, type TaskId } from '../../../rdd/index.ts'
import type { Deliver } from '../../access/mesh-access.ts'
import type { ResultOwner } from './result-sender.ts'

export interface AccumulatorSenderParts {
  deliver: Deliver
  /** Whether the job is still running. */
  wanted(jobId: string, owner: ResultOwner): boolean
  /** Aborts when the executor closes. */
  signal: AbortSignal
  log: Logger
}

/**
 * Sends a map task's accumulator updates to the requester (the program that runs the job), and retries until they
 * arrive or the job ends. `OutcomeHandler` stores the map output only afterwards, so any leader that finds the output
 * can rely on its updates having been delivered. A worker caches a partition in the same way.
 */
export class AccumulatorSender {
  readonly #parts: AccumulatorSenderParts

  constructor(parts: AccumulatorSenderParts) {
    this.#parts = parts
  }

  /** Resolves when the requester has the updates. @throws CANCELLED if the job ends first */
  async send(
    owner: ResultOwner,
    { id, ...source }: { jobId: string; id: TaskId; shuffle: string; map: number; isCached?: true },
    updates: Uint8Array,
  ): Promise<void> {
    const { deliver, signal, log } = this.#parts
    const { jobId } = source
    const sizeBytes = updates.byteLength
    const backoff = new Backoff({ minMs: ACCUMULATOR.retryMs, maxMs: ACCUMULATOR.retryMaxMs })
    for (let at = 0; at < sizeBytes;) {
      const piece = updates.subarray(at, at + ACCUMULATOR.pieceBytes)
      try {
        const head = { ...source, attempt: attemptKey(id), at, sizeBytes, piece }
        await deliver(owner.requester, accumulatorUpdates, head)
        at += piece.byteLength
        backoff.reset()
      } catch (error) {
        if (signal.aborted || !this.#parts.wanted(jobId, owner)) {
          const what = `accumulators of job ${jobId}, which is over`
          throw new ShoalError('CANCELLED', { what }, undefined, { cause: error })
        }
        log.debug({ jobId, error: toWire(error) }, 'could not send accumulator updates to the requester')
        await backoff.wait({ signal }).catch(() => {})
        // Start over, because another process may serve the requester now.
        at = 0
      }
    }
  }
}
