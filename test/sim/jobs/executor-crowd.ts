import { seededRandom } from '../../../src/base/index.ts'
import { attemptKey, noMetrics, type TaskId } from '../../../src/rdd/plan/task.ts'
import type { JobSpec, SchedulerEffect, SchedulerEvent } from '../../../src/rdd/scheduler/scheduler-types.ts'
import { Scheduler } from '../../../src/rdd/scheduler/scheduler.machine.ts'
import { VirtualTime } from '../virtual-time.ts'

const LATENCY_MS = 0.5
const TICK_MS = 500

export interface CrowdOptions {
  /** The mean time of a task, which varies by half. @default 100 */
  taskMs?: (id: TaskId, peer: string) => number
  /** Of each map output. @default 100,000 */
  outputBytes?: number
  /** The time that an executor takes to connect to a holder. @default 0 */
  handshakeMs?: number
}

/**
 * The real scheduler with many executors of one worker each, which run one job at a time. Each task is reported by itself,
 * which is the worst case. Of the data of shuffles, only who reads from whom is modelled.
 */
export class ExecutorCrowd {
  readonly time = new VirtualTime()
  readonly scheduler = new Scheduler({ term: 1 })
  /** Requests between the leader and each executor, in both directions. */
  readonly requests = new Map<string, number>()
  /** For each executor that has read a shuffle, the others that held it. */
  readonly holdersRead = new Map<string, Set<string>>()
  /** The requests for buckets, at one for each batch of tasks and holder. */
  fetches = 0
  /** When the latest job's last stage began, and when the job was done. */
  readonly lastStage = { startMs: Infinity, endMs: Infinity }
  /** The first task of a queue is running. */
  readonly #queues = new Map<string, TaskId[]>()
  readonly #random = seededRandom(1)
  readonly #options: CrowdOptions
  #job: JobSpec | undefined
  #wakeMs = Infinity

  constructor(executors: number, options: CrowdOptions = {}) {
    this.#options = options
    for (let index = 0; index < executors; index++) {
      this.#queues.set(`p${index}`, [])
      this.#step({ type: 'executor-joined', peer: `p${index}`, workers: 1 })
    }
  }

  get pairs(): number {
    return this.holdersRead.values().reduce((sum, { size }) => sum + size, 0)
  }

  /** Runs the job until it is done and its session has expired. */
  run(job: JobSpec): void {
    const { jobId, session } = (this.#job = job)
    this.lastStage.startMs = Infinity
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
    if (effect.type === 'job-done') {
      this.lastStage.endMs = this.time.nowMs
      this.time.after(0, () => this.#step({ type: 'job-closed', jobId: effect.jobId }))
    } else if (effect.type === 'wake') this.#wakeAfter(effect.afterMs)
    else if ('peers' in effect) for (const peer of effect.peers) this.#send(peer, () => {})
    else if (effect.type === 'run-tasks') this.#send(effect.peer, queue => this.#launch(effect, queue))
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

  #launch(effect: Extract<SchedulerEffect, { type: 'run-tasks' }>, queue: TaskId[]): void {
    const { peer, jobId, stage, shuffles, tasks, fewReaders } = effect
    if (stage.sink.kind === 'result')
      this.lastStage.startMs = Math.min(this.lastStage.startMs, this.time.nowMs)
    const holders = new Set(shuffles.flatMap(({ peers }) => peers))
    holders.delete(peer)
    const known = this.holdersRead.get(peer) ?? new Set()
    const waitMs = holders.difference(known).size * (this.#options.handshakeMs ?? 0)
    if (holders.size > 0) this.holdersRead.set(peer, known.union(holders))
    this.fetches += holders.size
    if (fewReaders?.awaitsInput === true)
      this.time.after(waitMs, () => this.#step({ type: 'input-fetched', jobId, stage: stage.id }))
    for (const { id } of tasks) if (queue.push(id) === 1) this.#work(peer, queue, waitMs)
  }

  #work(peer: string, queue: TaskId[], waitMs = 0): void {
    const { jobId, stages, shuffles } = this.#job!
    const { taskMs = () => 100, outputBytes = 100_000 } = this.#options
    const cpuMs = taskMs(queue[0]!, peer) * (0.5 + this.#random.next())
    const durationMs = waitMs + cpuMs
    this.time.after(durationMs, () => {
      const id = queue.shift()!
      const { sink } = stages[id.stage]!
      const output = { checksum: 1, sizeBytes: outputBytes, metrics: { ...noMetrics(), durationMs, cpuMs } }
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
