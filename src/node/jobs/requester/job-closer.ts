import { setImmediate } from 'node:timers/promises'
import { toWire, type Logger, type WireError } from '../../../base/index.ts'
import { cancelJob, closeJob, JOBS, REASON_MAX, type ChangedRows } from '../../../rdd/client.ts'
import { JOB_CLIENT } from '../../config.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'

interface ClosedJob {
  jobId: string
  /** All results arrived in the submission's reply, so the leader has no further events for the job. */
  isSmall: boolean
}

/**
 * Tells the leader that `JobClient` is finished with a job, so that its tasks stop and its results are dropped. No
 * action waits for this. The ids of small jobs are piggybacked on the next submission, if that comes soon.
 */
export class JobCloser {
  readonly #access: MeshAccess
  readonly #log: Logger
  readonly #onEvents: (events: readonly unknown[] | undefined) => void
  /** Closed small jobs that have not been reported yet. */
  #deferred: string[] = []
  #lingerTimer: NodeJS.Timeout | undefined
  readonly #inFlight = new Set<Promise<void>>()

  /** @param onEvents gets the last events of a closed job */
  constructor(access: MeshAccess, log: Logger, onEvents: (events: readonly unknown[] | undefined) => void) {
    this.#access = access
    this.#log = log
    this.#onEvents = onEvents
  }

  /** Reports a job of which the requester has all results. */
  add({ jobId, isSmall }: ClosedJob): void {
    if (!isSmall || this.#deferred.length === JOBS.overMax) {
      this.sendClose(jobId)
      return
    }
    this.#deferred.push(jobId)
    this.#lingerTimer ??= setTimeout(() => this.#sendDeferred(), JOB_CLIENT.closeLingerMs)
  }

  /** Reports a job whose results are no longer read. @param failure Asked once an error has had time to unwind the readers. */
  stop(jobId: string, failure: (() => WireError | undefined) | undefined): void {
    const report = async (): Promise<void> => {
      await setImmediate()
      const { code, message = 'its requester stopped it' } = failure?.() ?? {}
      const cause = code !== undefined && { hasFailed: true, code }
      await this.#access.callLeader(cancelJob, { jobId, reason: message.slice(0, REASON_MAX), ...cause })
    }
    this.#track(jobId, report())
  }

  /** Reports a query that stopped before its last job, or a query or statement whose write failed after it. */
  endQuery(queryId: string, reason: string, hasFailed: boolean): void {
    const ended = { jobId: queryId, reason: reason.slice(0, REASON_MAX), hasFailed }
    this.#track(queryId, this.#access.callLeader(cancelJob, ended))
  }

  /** Removes and returns the unreported small jobs, to include them in a submission. */
  takeDeferred(): string[] {
    clearTimeout(this.#lingerTimer)
    this.#lingerTimer = undefined
    return this.#deferred.splice(0)
  }

  /** @param rowCounts What a statement has changed. */
  sendClose(jobId: string, rowCounts?: ChangedRows): void {
    const request = this.#access.callLeader(closeJob, { jobId, ...(rowCounts && { rowCounts }) })
    this.#track(
      jobId,
      request.then(({ events }) => this.#onEvents(events)),
    )
  }

  #sendDeferred(): void {
    for (const jobId of this.takeDeferred()) this.sendClose(jobId)
  }

  #track(jobId: string, request: Promise<unknown>): void {
    const settled = request.then(
      () => undefined,
      (error: unknown) => {
        this.#log.debug({ jobId, error: toWire(error) }, 'could not report a closed job')
      },
    )
    this.#inFlight.add(settled)
    void settled.then(() => this.#inFlight.delete(settled))
  }

  /** Resolves when all closed jobs have been reported, or the leader is unreachable. */
  async flush(): Promise<void> {
    this.#sendDeferred()
    await Promise.all(this.#inFlight)
  }
}
