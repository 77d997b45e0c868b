import { seededRandom, type Random } from '../../../../src/base/index.ts'
import { EXECUTOR } from '../../../../src/node/config.ts'
import { Scheduler } from '../../../../src/rdd/scheduler/scheduler.machine.ts'
import type {
  EndedOutcome,
  JobSpec,
  SchedulerEffect,
  SchedulerEvent,
} from '../../../../src/rdd/scheduler/scheduler-types.ts'
import { attemptKey, noMetrics, type TaskId } from '../../../../src/rdd/plan/task.ts'
import { VirtualTime } from '../../../sim/virtual-time.ts'

interface ModelTask {
  jobId: string
  id: TaskId
}

type Report = Extract<SchedulerEvent, { type: 'task-ended' }>

/** An executor without threads or bytes: a task is a span of time. */
class ModelPeer {
  readonly name: string
  readonly workers: number
  queue: ModelTask[] = []
  busy = 0
  /** Task completions not yet reported to the leader. */
  reports: Report[] = []
  /** When it became idle while tasks were waiting elsewhere. */
  idleMs: number | undefined

  constructor(name: string, workers: number) {
    this.name = name
    this.workers = workers
  }
}

/** Maximum message latency, in ms. */
const WAY_MS = 2

/**
 * A timing model of the scheduler and its executors. Messages have latency. An executor reports as `task-reports.ts`
 * does, and returns unstarted tasks on recall. It measures how long workers are idle while tasks wait elsewhere.
 */
export class ModelMesh {
  readonly time = new VirtualTime()
  readonly #scheduler: Scheduler
  readonly #peers = new Map<string, ModelPeer>()
  readonly #random: Random
  readonly #durationsMs = new Map<string, readonly number[]>()
  #wakeMs = Infinity
  /** Tasks that no worker has begun. */
  #waiting = 0
  /** Each result once. */
  readonly done = new Set<string>()
  /** The longest time for which a worker was idle while a task waited that it could have run. */
  idleMaxMs = 0

  constructor({ self, seed = 1 }: { self?: string | undefined; seed?: number } = {}) {
    this.#random = seededRandom(seed)
    this.#scheduler = new Scheduler({ term: 1, ...(self === undefined ? {} : { self }) })
  }

  join(peer: string, workers: number): void {
    this.#peers.set(peer, new ModelPeer(peer, workers))
    this.#step([{ type: 'executor-joined', peer, workers }])
  }

  /** @param durationsMs of each partition's task */
  submit(job: JobSpec, durationsMs: readonly number[]): void {
    this.#durationsMs.set(job.jobId, durationsMs)
    this.#waiting += durationsMs.length
    this.#step([{ type: 'job-submitted', job }])
  }

  /** Until every task is done; no requester lives longer than this. */
  run(untilMs: number): void {
    const tasks = (): number => [...this.#durationsMs.values()].reduce((sum, { length }) => sum + length, 0)
    const tick = (): void => {
      if (this.done.size === tasks()) return
      const jobs = [...this.#durationsMs.keys()]
      const renewals = jobs.map(jobId => {
        const session = jobId.slice(0, jobId.indexOf('/'))
        return { type: 'lease-renewed', session, jobs, begun: jobs.length } as const
      })
      this.#step([...renewals, { type: 'tick' }])
      this.time.after(500, tick)
    }
    this.time.after(500, tick)
    this.time.runUntilTrue(() => this.done.size === tasks(), untilMs, 1_000)
  }

  #step(events: readonly SchedulerEvent[]): void {
    const effects = this.#scheduler.stepAll(events, this.time.nowMs)
    for (const effect of effects) this.#perform(effect)
    this.#look()
  }

  #perform(effect: SchedulerEffect): void {
    if (effect.type === 'wake') this.#wakeAfter(effect.afterMs)
    if (effect.type === 'run-tasks') {
      const { peer, jobId, tasks } = effect
      this.#send(() => this.#take(this.#peers.get(peer)!, jobId, tasks))
    }
    if (effect.type === 'recall-tasks') {
      this.#send(() => this.#giveBack(this.#peers.get(effect.peer)!, effect.jobId, effect.ids))
    }
  }

  /** Only the earliest timer is needed, as in `node/jobs/leader/job-leader.ts`. */
  #wakeAfter(waitMs: number): void {
    const dueMs = this.time.nowMs + waitMs
    if (this.#wakeMs <= dueMs) return
    this.#wakeMs = dueMs
    this.time.after(waitMs, () => {
      if (this.#wakeMs !== dueMs) return
      this.#wakeMs = Infinity
      this.#step([{ type: 'woken' }])
    })
  }

  #send(serve: () => void): void {
    this.time.after(WAY_MS * this.#random.next(), serve)
  }

  #take(peer: ModelPeer, jobId: string, tasks: readonly { id: TaskId }[]): void {
    for (const { id } of tasks) peer.queue.push({ jobId, id })
    this.#begin(peer)
  }

  #giveBack(peer: ModelPeer, jobId: string, ids: readonly TaskId[]): void {
    const keys = new Set(ids.map(attemptKey))
    const isWanted = (task: ModelTask): boolean => task.jobId === jobId && keys.has(attemptKey(task.id))
    const back = peer.queue.filter(isWanted)
    peer.queue = peer.queue.filter(task => !isWanted(task))
    for (const { id } of back) this.#report(peer, jobId, id, { type: 'returned' })
  }

  #begin(peer: ModelPeer): void {
    while (peer.busy < peer.workers) {
      const task = peer.queue.shift()
      if (task === undefined) break
      peer.busy += 1
      this.#waiting -= 1
      const durationMs = this.#durationsMs.get(task.jobId)![task.id.partition]!
      this.time.after(durationMs, () => this.#end(peer, task, durationMs))
    }
    this.#look()
  }

  #end(peer: ModelPeer, { jobId, id }: ModelTask, durationMs: number): void {
    peer.busy -= 1
    this.#begin(peer)
    const key = `${jobId} ${id.partition}`
    if (this.done.has(key)) throw new Error(`${key} ran twice`)
    this.done.add(key)
    const metrics = { ...noMetrics(), durationMs }
    this.#report(peer, jobId, id, {
      type: 'result',
      checksum: 1,
      sizeBytes: 1,
      rows: 1,
      accepted: true,
      metrics,
    })
  }

  #report(peer: ModelPeer, jobId: string, id: TaskId, outcome: EndedOutcome): void {
    peer.reports.push({ type: 'task-ended', peer: peer.name, jobId, id, outcome })
    const { refillTasks, reportLingerMs, reportLingerLongMs } = EXECUTOR
    const queued = peer.queue.length
    const isLow = queued === 0 || (queued <= refillTasks && peer.reports.length >= 2 * refillTasks)
    const tell = (): void => {
      const { reports } = peer
      peer.reports = []
      if (reports.length > 0) this.#send(() => this.#step(reports))
    }
    if (isLow) this.time.after(0, tell)
    else this.time.after(queued <= refillTasks ? reportLingerMs : reportLingerLongMs, tell)
  }

  #look(): void {
    const { nowMs } = this.time
    for (const peer of this.#peers.values()) {
      if (peer.idleMs !== undefined) this.idleMaxMs = Math.max(this.idleMaxMs, nowMs - peer.idleMs)
      const isIdle = this.#waiting > 0 && peer.busy < peer.workers
      if (isIdle) peer.idleMs ??= nowMs
      else peer.idleMs = undefined
    }
  }
}
