import { asPeerId, toWire, type Logger, type MessageType, type Transport } from '../../../base/index.ts'
import { forgetJob } from '../../../rdd/index.ts'

/** Sends executors the orders that need no answer. Orders to forget jobs go in batches. */
export class SchedulerBackend {
  readonly #ports: { transport: Transport; term: number; log: Logger }
  /** Executor → jobs that it is to forget with the next batch. */
  readonly #toForget = new Map<string, Set<string>>()

  constructor(ports: { transport: Transport; term: number; log: Logger }) {
    this.#ports = ports
  }

  tell<Request>(peer: string, type: MessageType<Request, object>, head: Request): void {
    const { transport, log } = this.#ports
    transport.call(asPeerId(peer), type, head).catch((error: unknown) => {
      log.debug({ peer, type: type.name, error: toWire(error) }, 'an executor could not be told')
    })
  }

  /** Has the executor forget the job with the next `flush`. */
  forget(peer: string, jobId: string): void {
    const known = this.#toForget.get(peer)
    if (known === undefined) this.#toForget.set(peer, new Set([jobId]))
    else known.add(jobId)
  }

  flush(): void {
    for (const peer of this.#toForget.keys()) this.#tellToForget(peer)
  }

  /**
   * Sends the executor's batch now if this job is in it. Called before the executor gets tasks of the job: if the
   * order came later, it would end them.
   */
  flushBefore(peer: string, jobId: string): void {
    if (this.#toForget.get(peer)?.has(jobId) === true) this.#tellToForget(peer)
  }

  #tellToForget(peer: string): void {
    const jobIds = this.#toForget.get(peer)
    if (!this.#toForget.delete(peer) || jobIds === undefined) return
    this.tell(peer, forgetJob, { term: this.#ports.term, jobIds: [...jobIds] })
  }
}
