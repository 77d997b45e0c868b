import {
  invariant,
  resourcesFit,
  resourcesText,
  ShoalError,
  toWire,
  type Logger,
  type Resources,
  type WireError,
  slowdown,
} from '../../../base/index.ts'
import type { CacheKey, TaskOutcome } from '../../../rdd/index.ts'
import type { SharedBroadcast } from '../../broadcast/index.ts'
import { EXECUTOR } from '../../config.ts'
import type { PoolEffect, PoolEvent } from './pool-types.ts'
import { PoolMachine } from './pool.machine.ts'
import type { Place, RunningTask, TaskHost, TaskHosts, WorkerUsage } from './task-host.ts'
import type { CachedPartition } from '../worker/storage/partition-cache.ts'
import { TaskCounters } from './task-counters.ts'

/** How long a worker goes on with its batch while another program waits. A batch of tiny tasks ends sooner. */
const SLICE_MS = 10
/** How long a program waits for a slot before it gets the extra one. Starting a worker for it takes about as long. */
const EXTRA_SLOT_AFTER_MS = 250

/** A task's own outcome, the death of its worker, or its recall before it started. */
export type PoolOutcome = TaskOutcome | WorkerDeath | { type: 'returned' }

interface WorkerDeath {
  type: 'worker-died'
  error: WireError
  /** False if the worker died before it started the task. */
  hadBegun: boolean
}

interface PooledTask {
  task: RunningTask
  plan: Uint8Array
  broadcasts: readonly SharedBroadcast[]
  place: Place
  addedMs: number
  /** The task was cancelled by its timeout. */
  isLate: boolean
  /** Timers that kill the worker if the task does not stop. */
  killTimers: NodeJS.Timeout[]
  done: PromiseWithResolvers<PoolOutcome>
}

interface WorkerEntry {
  readonly host: TaskHost
  /** The worker number shown to users. Unique among running workers. */
  lane: number
  isReady: boolean
  /** When it could begin its current task. */
  sinceMs: number
  /** No task has ended here yet. */
  isFresh: boolean
  /** The timeout of the running task. */
  limit: { task: PooledTask; timer: NodeJS.Timeout } | undefined
}

/**
 * Runs the tasks of `TaskAttempts` on this peer's workers, as the driver of `PoolMachine`. Every task resolves with one
 * outcome, even if it is cancelled, times out or loses its worker. One worker starts ahead of time, and the others on
 * demand (each costs 20 to 25 MB).
 */
export class WorkerPool {
  readonly tally = new TaskCounters()
  readonly #machine: PoolMachine<PooledTask>
  readonly #hosts: TaskHosts
  readonly #workers: number
  readonly #resources: Resources
  readonly #log: Logger
  /** The cached partitions to announce to a new worker. */
  readonly #cached: () => CachedPartition[]
  readonly #entries = new Map<number, WorkerEntry>()
  /** Events raised while effects were being performed. */
  readonly #events: PoolEvent<PooledTask>[] = []
  #isStepping = false
  #isTurnDue = false
  #isClosed = false

  constructor(options: {
    workers: number
    resources?: Resources
    hosts: TaskHosts
    cached: () => CachedPartition[]
    log: Logger
  }) {
    const { workers, resources = {}, hosts, cached, log } = options
    this.#machine = new PoolMachine({ workers, resources, batchMax: EXECUTOR.workerBatchMax })
    this.#hosts = hosts
    this.#workers = workers
    this.#resources = resources
    this.#cached = cached
    this.#log = log
  }

  get usage(): WorkerUsage {
    return this.#hosts.usage
  }

  get resourcesInUse(): Resources {
    return this.#machine.resourcesInUse
  }

  get queued(): number {
    return this.#machine.waiting
  }

  /** Runs the task when a worker is free; never rejects. The leader bounds how many tasks wait here. */
  run(
    task: RunningTask,
    plan: Uint8Array,
    broadcasts: readonly SharedBroadcast[] = [],
    place: Place = 'any',
  ): Promise<PoolOutcome> {
    // The leader may have sent it for an earlier process of this peer.
    if (task.resources !== undefined && !resourcesFit(task.resources, this.#resources))
      return Promise.resolve({ type: 'failed', error: lacking(task.input.id.stage, task.resources) })
    const done = Promise.withResolvers<PoolOutcome>()
    void done.promise.then(outcome => this.tally.add(outcome))
    const pooled = {
      task,
      plan,
      broadcasts,
      place,
      addedMs: performance.now(),
      isLate: false,
      killTimers: [],
      done,
    }
    this.#step({ type: 'added', task: pooled })
    this.#scheduleTurnEnd()
    return done.promise
  }

  #scheduleTurnEnd(): void {
    if (this.#isTurnDue) return
    this.#isTurnDue = true
    process.nextTick(() => {
      this.#isTurnDue = false
      this.#step({ type: 'turn-ended' })
    })
  }

  warmUp(): void {
    this.#step({ type: 'warmed-up' })
  }

  /** Cancels matching tasks. Queued ones never start; running ones stop in a grace period or lose their worker. */
  cancel(matches: (task: RunningTask) => boolean, graceMs: number): void {
    this.#step({ type: 'cancelled', matches: ({ task }) => matches(task), graceMs })
  }

  /** Pauses or resumes the start of tasks. Running tasks continue. */
  hold(isHeld: boolean): void {
    this.#step({ type: 'held', isHeld })
  }

  /** Gives back matching tasks that have not started: they end with the outcome `returned`. */
  recall(matches: (task: RunningTask) => boolean): void {
    this.#step({ type: 'recalled', matches: ({ task }) => matches(task) })
  }

  forgetJob(jobId: string): void {
    for (const { host } of this.#entries.values()) host.forgetJob(jobId)
  }

  /** Ends the workers that hold state of this session's program. */
  endProgram(program: string): void {
    this.#step({ type: 'program-ended', program })
  }

  forgetBroadcasts(ids: readonly string[]): void {
    for (const { host } of this.#entries.values()) host.forgetBroadcasts(ids)
  }

  shareCached(entry: CachedPartition): void {
    this.#step({ type: 'cache-changed', key: entry, isGone: false })
    for (const { host } of this.#entries.values()) host.shareCached(entry)
  }

  unshareCached(key: CacheKey): void {
    this.#step({ type: 'cache-changed', key, isGone: true })
    for (const { host } of this.#entries.values()) host.unshareCached(key)
  }

  assertInvariants(): void {
    this.#machine.assertInvariants()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#step({ type: 'closed' })
    this.#hosts.close()
    await Promise.all(Array.from(this.#entries.values(), ({ host }) => host.kill()))
  }

  /** Events are queued, because performing an effect may raise another. */
  #step(event: PoolEvent<PooledTask>): void {
    this.#events.push(event)
    if (this.#isStepping) return
    this.#isStepping = true
    try {
      for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift()) {
        for (const effect of this.#machine.step(next)) this.#perform(effect)
      }
    } finally {
      this.#isStepping = false
    }
  }

  #perform(effect: PoolEffect<PooledTask>): void {
    switch (effect.type) {
      case 'start':
        this.#start(effect.worker, effect.isLarge)
        break
      case 'run': {
        const [{ plan, broadcasts }] = effect.tasks
        const tasks = effect.tasks.map(({ task }) => task)
        this.#chooseLane(effect.worker)
        for (const { input } of tasks)
          if (input.capacity !== undefined) input.worker = this.#entry(effect.worker).lane
        this.#entry(effect.worker).sinceMs = performance.now()
        this.#entry(effect.worker).host.run({ tasks, plan, broadcasts })
        this.#armTimeout(effect.worker)
        break
      }
      case 'start-slice':
        setTimeout(() => this.#step({ type: 'slice-ended' }), SLICE_MS).unref()
        break
      case 'start-wait': {
        const end = (): void => this.#step({ type: 'wait-ended', isMemoryShort: this.#hosts.isMemoryShort })
        setTimeout(end, EXTRA_SLOT_AFTER_MS).unref()
        break
      }
      case 'take-back':
        this.#entry(effect.worker).host.takeBack()
        break
      case 'stop':
        this.#stop(this.#entry(effect.worker), effect.task, effect.graceMs)
        break
      case 'kill':
        void this.#entry(effect.worker).host.kill()
        break
      case 'settle':
        settle(effect.task, effect.how === 'returned' ? { type: 'returned' } : CANCELLED)
        break
      case 'died':
        settle(effect.task, { type: 'worker-died', error: effect.error, hadBegun: effect.hadBegun })
        break
    }
  }

  #entry(worker: number): WorkerEntry {
    const workerEntry = this.#entries.get(worker)
    invariant(workerEntry !== undefined, `worker ${worker} was started and has not exited`)
    return workerEntry
  }

  #chooseLane(worker: number): void {
    const workerEntry = this.#entry(worker)
    const others = [...this.#entries].filter(
      ([other]) => other !== worker && this.#machine.running(other) !== undefined,
    )
    const taken = new Set(others.map(([, { lane }]) => lane))
    if (workerEntry.lane < this.#workers && !taken.has(workerEntry.lane)) return
    for (workerEntry.lane = 0; taken.has(workerEntry.lane);) workerEntry.lane += 1
  }

  #start(worker: number, isLarge: boolean): void {
    const host = this.#hosts.start({
      worker,
      isLarge,
      events: {
        onReady: () => {
          this.#entry(worker).isReady = true
          this.#entry(worker).sinceMs = performance.now()
          this.#step({ type: 'ready', worker })
          this.#armTimeout(worker)
        },
        onEnded: outcome => {
          const ended = this.#machine.running(worker)
          const workerEntry = this.#entry(worker)
          const { lane, sinceMs } = workerEntry
          workerEntry.isFresh = false
          workerEntry.sinceMs = performance.now()
          this.#step({ type: 'ended', worker, durationMs: workerEntry.sinceMs - sinceMs })
          this.#armTimeout(worker)
          if (ended === undefined) return
          if ('metrics' in outcome) {
            outcome.metrics.worker = lane
            outcome.metrics.waitedMs = Math.max(
              0,
              performance.now() - ended.addedMs - outcome.metrics.durationMs,
            )
          }
          settle(ended, outcome)
        },
        onRetiring: () => this.#step({ type: 'retiring', worker }),
        onTakenBack: begun => {
          this.#step({ type: 'taken-back', worker, begun })
          this.#armTimeout(worker)
        },
        onExit: (begun, error) => {
          clearTimeout(this.#entry(worker).limit?.timer)
          this.#entries.delete(worker)
          this.tally.workerExits += 1
          const level = this.#machine.running(worker) === undefined ? 'debug' : 'warn'
          if (!this.#isClosed) this.#log[level]({ workers: this.#entries.size, error }, 'a worker exited')
          this.#step({ type: 'exited', worker, begun, error })
        },
      },
    })
    this.#entries.set(worker, {
      host,
      lane: worker,
      isReady: false,
      sinceMs: 0,
      isFresh: true,
      limit: undefined,
    })
    for (const entry of this.#cached()) host.shareCached(entry)
  }

  /** Arms the timeout of the current task, which counts from when the worker can run it. */
  #armTimeout(worker: number): void {
    const workerEntry = this.#entry(worker)
    const current = workerEntry.isReady ? this.#machine.running(worker) : undefined
    if (current === workerEntry.limit?.task) return
    clearTimeout(workerEntry.limit?.timer)
    workerEntry.limit = undefined
    if (current?.task.timeoutMs === undefined) return
    const onOver = (): void => {
      current.isLate = true
      const matches = (task: PooledTask): boolean => task === current
      this.#step({ type: 'cancelled', matches, graceMs: EXECUTOR.cancelGraceMs })
    }
    workerEntry.limit = { task: current, timer: setTimeout(onOver, current.task.timeoutMs) }
  }

  #stop({ host, isFresh }: WorkerEntry, { task, killTimers, isLate }: PooledTask, graceMs: number): void {
    host.stop(task)
    const mayBeLoading = isFresh && !isLate && task.environment?.root !== undefined
    const kill = (): void => void host.kill('the task was cancelled and did not stop')
    killTimers.push(setTimeout(kill, (mayBeLoading ? EXECUTOR.loadGraceMs : graceMs) * slowdown()))
  }
}

const CANCELLED: PoolOutcome = {
  type: 'failed',
  error: { code: 'CANCELLED', message: 'cancelled before it began', details: { what: 'task' } },
}

/** A task that succeeds while it is being stopped counts as successful. */
function settle({ task, isLate, killTimers, done }: PooledTask, outcome: PoolOutcome): void {
  for (const timer of killTimers) clearTimeout(timer)
  done.resolve(isLate && !('metrics' in outcome) ? { type: 'failed', error: timeout(task) } : outcome)
}

/**
 * The message omits the peer, so that timeouts on different peers count as the same failure. The executor fills in the
 * details.
 */
function timeout({ input: { id }, timeoutMs = 0 }: RunningTask): WireError {
  const { stage, partition } = id
  return toWire(
    new ShoalError(
      'TASK_TIMEOUT',
      { peer: '', stage, partition, timeoutMs },
      `partition ${partition} of stage ${stage} took longer than the ${timeoutMs} ms that a task of this job may`,
    ),
  )
}

function lacking(stage: number, needed: Resources): WireError {
  const message = `each task of stage ${stage} needs ${resourcesText(needed)}, which its peer no longer has`
  return toWire(new ShoalError('RESOURCE_MISSING', { stage, needed, peers: {} }, message))
}
