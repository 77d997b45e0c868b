import { seededRandom } from '../../../src/base/index.ts'
import { attemptKey, noMetrics, type TaskId } from '../../../src/rdd/plan/task.ts'
import type { JobSpec, SchedulerEffect, SchedulerEvent } from '../../../src/rdd/scheduler/scheduler-types.ts'
import { Scheduler } from '../../../src/rdd/scheduler/scheduler.machine.ts'
import { VirtualTime } from '../virtual-time.ts'

const LATENCY_MS = 0.5
const TICK_MS = 500

/**
 * The real scheduler with many executors of one worker each, which run one job at a time. A task takes 50 to 150 ms, and
 * each is reported by itself, which is the worst case. The data of shuffles and results is not modelled.
 */
export class ExecutorCrowd {
  readonly time = new VirtualTime()
  readonly scheduler = new Scheduler({ term: 1 })
  /** Requests between the leader and each executor, in both directions. */
  readonly requests = new Map<string, number>()
  /** The first task of a queue is running. */
  readonly #queues = new Map<string, TaskId[]>()
  readonly #random = seededRandom(1)
  #job: JobSpec | undefined
  #wakeMs = Infinity

  constructor(executors: number) {
    for (let index = 0; index < executors; index++) {
      this.#queues.set(`p${index}`, [])
      this.#step({ type: 'executor-joined', peer: `p${index}`, workers: 1 })
    }
  }

  /** Runs the job until it is done and its session has expired. */
  run(job: JobSpec): void {
    const { jobId, session } = (this.#job = job)
    this.#step({ type: 'job-submitted', job })
    while (this.scheduler.hasSession(session)) {
      if (this.time.nowMs > 600_000) throw new Error('the job does not end')
      this.time.runUntil(this.time.nowMs + TICK_MS)
      if (this.scheduler.hasJob(jobId))
        this.#step({ type: 'lease-renewed', session, jobs: [jobId], begun: 1 })
      this.#step({ type: 'tick' })
    }
  }

  kill(peer: string): void {
    this.#queues.delete(peer)
    this.#step({ type: 'executor-gone', peer })
  }

  #step(...events: SchedulerEvent[]): void {
    for (const effect of this.scheduler.stepAll(events, this.time.nowMs)) this.#perform(effect)
  }

  #perform(effect: SchedulerEffect): void {
    if (effect.type === 'job-failed') throw new Error(effect.error.message)
    if (effect.type === 'job-done')
      this.time.after(0, () => this.#step({ type: 'job-closed', jobId: effect.jobId }))
    else if (effect.type === 'wake') this.#wakeAfter(effect.afterMs)
    else if ('peers' in effect) for (const peer of effect.peers) this.#send(peer, () => {})
    else if (effect.type === 'run-tasks')
      this.#send(effect.peer, queue => {
        for (const { id } of effect.tasks) if (queue.push(id) === 1) this.#work(effect.peer, queue)
      })
    else if ('ids' in effect)
      this.#send(effect.peer, queue => {
        const { peer, jobId } = effect
        const keys = new Set(effect.ids.map(attemptKey))
        const returned: SchedulerEvent[] = []
        for (const id of queue.splice(1)) {
          if (keys.has(attemptKey(id)))
            returned.push({ type: 'task-ended', peer, jobId, id, outcome: { type: 'returned' } })
          else queue.push(id)
        }
        if (returned.length > 0) this.#send(peer, () => this.#step(...returned))
      })
  }

  #work(peer: string, queue: TaskId[]): void {
    const { jobId, stages, shuffles } = this.#job!
    const durationMs = 50 + 100 * this.#random.next()
    this.time.after(durationMs, () => {
      const id = queue.shift()!
      const { sink } = stages[id.stage]!
      const output = { checksum: 1, sizeBytes: 100_000, metrics: { ...noMetrics(), durationMs } }
      const outcome =
        sink.kind === 'result'
          ? ({ ...output, type: 'result', rows: 1, accepted: true } as const)
          : ({ ...output, type: 'map-output', shuffle: shuffles[sink.node]!.key } as const)
      this.#send(peer, () => this.#step({ type: 'task-ended', peer, jobId, id, outcome }))
      if (queue.length > 0) this.#work(peer, queue)
    })
  }

  #send(peer: string, receive: (queue: TaskId[]) => void): void {
    this.requests.set(peer, (this.requests.get(peer) ?? 0) + 1)
    this.time.after(LATENCY_MS, () => {
      const queue = this.#queues.get(peer)
      if (queue !== undefined) receive(queue)
    })
  }

  #wakeAfter(waitMs: number): void {
    const dueMs = this.time.nowMs + waitMs
    if (this.#wakeMs <= dueMs) return
    this.#wakeMs = dueMs
    this.time.after(waitMs, () => {
      if (this.#wakeMs !== dueMs) return
      this.#wakeMs = Infinity
      this.#step({ type: 'woken' })
    })
  }
}
