import { slowdown, toWire, type Clock, type Logger } from '../../../base/index.ts'
import { JOBS, SCHEDULER, type JobChangeBatch, type JobChange } from '../../../rdd/index.ts'

export interface JobRecorderPorts {
  record(command: JobChangeBatch): Promise<unknown>
  /** The attached jobs that the log lists as running. */
  listedAsRunning(): string[]
  clock: Clock
  log: Logger
}

/**
 * Writes the starts and ends of attached jobs to the log for `JobLeader`, in order and in batches. They serve only the
 * list in `shoal jobs`, so no job waits for them, and a batch that fails is dropped.
 */
export class JobRecorder {
  readonly #ports: JobRecorderPorts
  /** Changes that are not in the log yet. Only one entry is in flight at a time, which preserves their order. */
  #changes: { change: JobChange; atMs: number }[] = []
  #inFlight: { change: JobChange; atMs: number }[] = []
  /** Job → since when it has been listed as running while this leader does not know it. */
  readonly #unclaimed = new Map<string, number>()

  constructor(ports: JobRecorderPorts) {
    this.#ports = ports
  }

  add(change: JobChange): void {
    this.#changes.push({ change, atMs: this.#ports.clock.nowMs() })
  }

  async write(): Promise<void> {
    if (this.#inFlight.length > 0) return
    const { clock, log } = this.#ports
    while (this.#changes.length > 0) {
      this.#inFlight = this.#changes.splice(0, JOBS.changesMax)
      const nowMs = clock.nowMs()
      const changes = this.#inFlight.map(({ change, atMs }) =>
        change.type === 'result-gone' ? change : { ...change, agoMs: Math.round(nowMs - atMs) },
      )
      try {
        await this.#ports.record({ type: 'jobs', changes })
      } catch (error) {
        const jobs = changes.map(({ jobId }) => jobId)
        log.debug({ jobs, error: toWire(error) }, 'could not record jobs in the log')
      }
    }
    this.#inFlight = []
  }

  /** Jobs that have been listed as running for a whole lease period without being resubmitted to this leader. */
  unclaimed(isLed: (jobId: string) => boolean, nowMs: number): string[] {
    const listed = new Set(this.#ports.listedAsRunning())
    for (const jobId of this.#unclaimed.keys()) if (!listed.has(jobId)) this.#unclaimed.delete(jobId)
    for (const jobId of listed) {
      if (isLed(jobId) || this.#isPending(jobId)) this.#unclaimed.delete(jobId)
      else if (!this.#unclaimed.has(jobId)) this.#unclaimed.set(jobId, nowMs)
    }
    return [...this.#unclaimed].flatMap(([jobId, sinceMs]) =>
      nowMs - sinceMs < SCHEDULER.leaseMs * slowdown() ? [] : [jobId],
    )
  }

  /** Whether no job can become unclaimed. */
  get isIdle(): boolean {
    return this.#ports.listedAsRunning().length === 0
  }

  #isPending(jobId: string): boolean {
    return [...this.#changes, ...this.#inFlight].some(({ change }) => change.jobId === jobId)
  }
}
