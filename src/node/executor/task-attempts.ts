import type { z } from 'zod'
import { ShoalError, slowdown, toWire, type Logger, type PeerId } from '../../base/index.ts'
import {
  attemptKey,
  decodePlan,
  DUCKDB_PACKAGE,
  type EndedOutcome,
  type PartitionOf,
  SCHEDULER,
  type runTasks,
  type ShuffleLocations,
  type TaskId,
  type TaskInput,
} from '../../rdd/index.ts'
import { hasFormerSql } from '../../sql/index.ts'
import type { Broadcasts, SharedBroadcast } from '../broadcast/index.ts'
import { EXECUTOR } from '../config.ts'
import type { CacheManager } from './cache/cache-manager.ts'
import { withElements } from './calls-in-flight.ts'
import type { ExecutorJob, ExecutorJobs } from './executor-jobs.ts'
import { measureMainThreadLoad } from './main-thread-load.ts'
import type { RunningTask } from './pool/task-host.ts'
import type { PoolOutcome, WorkerPool } from './pool/worker-pool.ts'
import type { OutcomeHandler } from './results/outcome-handler.ts'
import type { TaskOutputSink } from './results/task-output-sender.ts'
import { shortened } from '../shorten-error.ts'
import type { TaskReports } from './results/task-reports.ts'
import { SHUFFLE } from './shuffle/config.ts'
import type { ShuffleExchange } from './shuffle/shuffle-exchange.ts'
import { decideRetry, FIRST_TRY } from './task-retry.ts'

interface TaskAttemptsParts {
  jobs: ExecutorJobs
  broadcasts: Broadcasts
  pool: WorkerPool
  cached: CacheManager
  output: TaskOutputSink
  outcomes: OutcomeHandler
  reports: TaskReports
  shuffles: ShuffleExchange
  workers: number
  log: Logger
}

interface Attempt {
  jobId: string
  id: TaskId
  /** The plan of its job is here. */
  started: boolean
  cancelled: boolean
  /** Set while it waits for the environment and the broadcasts of its job: ends that wait. */
  interrupt?: (() => void) | undefined
}

/**
 * Runs each task attempt that the leader sends through `ExecutorEndpoint`: it waits for the job's plan, packages and
 * broadcasts, computes in the `WorkerPool`, stores the output and reports to whoever leads by then. A repeated launch
 * of an active attempt is ignored. If the worker dies, `decideRetry` may run it again before the leader hears of it.
 */
export class TaskAttempts {
  readonly #parts: TaskAttemptsParts
  /** The attempts that were accepted and have not ended, oldest first. */
  readonly #active = new Map<string, Attempt>()
  /** Workers trust the plans that they are given. */
  readonly #checkedPlans = new WeakMap<Uint8Array, { hasFormerSql: boolean }>()

  constructor(parts: TaskAttemptsParts) {
    this.#parts = parts
  }

  get size(): number {
    return this.#active.size
  }

  /** Excludes cancelled attempts: their failure is not reported, so a leader would wait forever. */
  get awaited(): { jobId: string; id: TaskId }[] {
    return [...this.#active.values()].flatMap(({ jobId, id, cancelled }) => (cancelled ? [] : { jobId, id }))
  }

  /** Starts the attempts that are not active already. @param onProgress called while bytes of the plan arrive */
  async launch(head: z.infer<typeof runTasks.request>, from: PeerId, onProgress: () => void): Promise<void> {
    const job = this.#parts.jobs.take(from, head)
    const locations = head.shuffles.map(packed => job.locations.unpack(packed))
    const shuffles = locations.map(({ shuffle, node, version }) => ({ shuffle, node, version }))
    const { jobId, stage } = head
    // Active before the plan arrives, so that they can be cancelled and are in the inventory meanwhile.
    const tasks = head.tasks.filter(({ id }) => !this.#active.has(keyOf(jobId, id)))
    for (const { id } of tasks)
      this.#active.set(keyOf(jobId, id), { jobId, id, started: false, cancelled: false })
    this.#parts.broadcasts.rows.readAhead(tasks)
    let plan: Uint8Array
    job.planListeners.add(onProgress)
    try {
      plan = await job.plan
    } catch (error) {
      for (const { id } of tasks) this.#active.delete(keyOf(jobId, id))
      throw error
    } finally {
      job.planListeners.delete(onProgress)
    }
    for (const { id, holders, returned, followsError, prefetch } of tasks) {
      const attempt = this.#active.get(keyOf(jobId, id))
      if (attempt === undefined) continue
      attempt.started = true
      const task: RunningTask = {
        jobId,
        input: { id, root: stage.root, sink: stage.sink, shuffles, holders },
        locations,
      }
      if (stage.resources !== undefined) task.resources = stage.resources
      if (head.capacity !== undefined) task.input.capacity = head.capacity
      if (followsError === true) task.input.followsError = true
      if (head.pool !== undefined) task.pool = head.pool
      if (head.timeoutMs !== undefined) task.timeoutMs = head.timeoutMs
      if (head.isOnlyExecutor === true) task.isOnlyExecutor = true
      if (returned !== undefined) task.shownAs = { ...id, attempt: id.attempt - returned }
      const prefetched = prefetch && this.#prefetch(locations, prefetch, head.fewReaders !== undefined)
      void this.#run(job, attempt, task, plan, head).finally(() => prefetched?.[Symbol.dispose]())
    }
    if (head.fewReaders?.awaitsInput === true) await this.#awaitInput(onProgress)
  }

  /** The late answer lets the leader tell the wait for new connections from the time that tasks take. */
  async #awaitInput(onProgress: () => void): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    using _progress = setInterval(onProgress, SHUFFLE.progressAfterMs).unref()
    using _deadline = setTimeout(resolve, SCHEDULER.readerInputMaxMs * slowdown()).unref()
    await Promise.race([this.#parts.shuffles.whenFetched(), promise])
  }

  #prefetch(
    shuffles: readonly ShuffleLocations[],
    buckets: readonly PartitionOf[],
    hasFewReaders: boolean,
  ): Disposable {
    return this.#parts.shuffles.prefetch(
      buckets.flatMap(({ node, partition }) =>
        shuffles.filter(each => each.node === node).map(locations => ({ locations, reduce: partition })),
      ),
      { hasFewReaders },
    )
  }

  /** Waiting attempts never start; running ones stop promptly or lose their worker. @param ids default: all */
  cancel(jobId: string, ids?: readonly TaskId[]): void {
    const matches = matcher(jobId, ids)
    for (const [key, attempt] of this.#active) {
      if (!matches(attempt.jobId, attempt.id)) continue
      attempt.cancelled = true
      attempt.interrupt?.()
      if (!attempt.started) this.#active.delete(key)
    }
    this.#parts.pool.cancel(task => matches(task.jobId, task.input.id), EXECUTOR.cancelGraceMs)
  }

  /** Work stealing: attempts that no worker has begun go back to the leader. */
  recall(jobId: string, ids: readonly TaskId[]): void {
    const matches = matcher(jobId, ids)
    const { pool, workers } = this.#parts
    // Retain one attempt for each worker. Elsewhere it would only wait for the same download.
    for (const attempt of this.#active.values().drop(workers))
      if (attempt.interrupt !== undefined && matches(attempt.jobId, attempt.id)) attempt.interrupt()
    pool.recall(task => matches(task.jobId, task.input.id))
  }

  async #run(
    job: ExecutorJob,
    attempt: Attempt,
    task: RunningTask,
    plan: Uint8Array,
    { output: shuffle, writesFormerShuffles }: z.infer<typeof runTasks.request>,
  ): Promise<void> {
    const { output, cached, outcomes, reports, pool } = this.#parts
    const { jobId, input } = task
    const mainThreadLoad = measureMainThreadLoad()
    let ended: EndedOutcome
    try {
      // The peers of 0.8.0 may lack a task's resources.
      const mayLeave = shuffle !== undefined && task.resources === undefined && !writesFormerShuffles
      if (this.#check(plan).hasFormerSql && mayLeave) throw leftToFormerPeers()
      const values = await unlessInterrupted(attempt, this.#prepare(job, task))
      const outcome: PoolOutcome = this.#isCancelled(task)
        ? { type: 'failed', error: toWire(new ShoalError('CANCELLED', { what: `a task of ${jobId}` })) }
        : values === undefined
          ? { type: 'returned' }
          : await this.#compute(job, task, plan, values)
      // First, so that the requester has seen all printed lines when the job ends.
      await output.flush(jobId)
      await cached.replicated(jobId)
      // Before the result is delivered, because the program then relies on the local checkpoint.
      if ('metrics' in outcome) await cached.handOver(attempt)
      ended = await outcomes.handle(job, task, shuffle, outcome)
    } catch (error) {
      ended = { type: 'failed', error: outcomes.located(toWire(error), task) }
    }
    cached.endAttempt(attempt)
    if ('metrics' in ended) ended.metrics.mainThreadLoad = mainThreadLoad()
    // User code may throw megabytes, which would not fit into a report.
    if ('error' in ended) ended = { ...ended, error: shortened(ended.error) }
    const cancelled = this.#isCancelled(task)
    this.#active.delete(keyOf(jobId, input.id))
    // The output of a cancelled attempt that succeeded anyway may still be useful.
    if (cancelled && ended.type !== 'map-output' && ended.type !== 'result') return
    // Resources stay unused until the leader hears of the end, and after a job's last task here its next stage may be
    // due. Those reports do not wait for others.
    const queued = task.resources === undefined && job.computing > 0 ? pool.queued : 0
    reports.add({ jobId, id: input.id, outcome: ended }, cached.takeChanges(), queued)
  }

  /** @throws BAD_MESSAGE */
  #check(plan: Uint8Array): { hasFormerSql: boolean } {
    return this.#checkedPlans.getOrInsertComputed(plan, () => ({
      hasFormerSql: hasFormerSql(decodePlan(plan)),
    }))
  }

  async #prepare(job: ExecutorJob, task: RunningTask): Promise<SharedBroadcast[]> {
    task.environment = await job.environment.ready()
    return await this.#parts.broadcasts.ready(job.broadcasts, job.session, () => job.requester)
  }

  async #compute(
    job: ExecutorJob,
    ...[task, plan, broadcasts]: Parameters<WorkerPool['run']>
  ): Promise<PoolOutcome> {
    const { pool, outcomes, log } = this.#parts
    const { id } = task.input
    job.computing += 1
    try {
      let tracking = firstTracking(task)
      for (let state = FIRST_TRY; ;) {
        // A new object for each try, because cache space is granted to the object.
        const run: RunningTask = { ...task, ...(tracking && { input: { ...task.input, tracking } }) }
        const outcome = await pool.run(run, plan, broadcasts, state.place)
        const isLate = outcome.type === 'failed' && outcome.error.code === 'TASK_TIMEOUT'
        if ((outcome.type !== 'worker-died' && !isLate) || this.#isCancelled(task)) return outcome
        const decision = outcome.type === 'worker-died' ? decideRetry(state, outcome, id) : outcome
        if (isLate && tracking === undefined && task.isOnlyExecutor === true) tracking = {}
        else if ('error' in decision) {
          const skipped = run.inFlight?.skipped ?? []
          if (skipped.length === 0 || tracking?.recordFrom !== undefined)
            return { ...outcome, error: withElements(decision.error, run.inFlight) }
          // It failed among calls that were too frequent to record. One more run records only those.
          tracking = { recordFrom: skipped }
        } else {
          state = decision.retry
          if (outcome.type === 'worker-died' && !outcome.hadBegun) continue
          tracking ??= {}
        }
        log.warn({ jobId: task.jobId, id, error: outcome.error, next: state.place }, 'retrying the task')
        await outcomes.discard(run)
      }
    } finally {
      job.computing -= 1
    }
  }

  #isCancelled({ jobId, input }: RunningTask): boolean {
    return this.#active.get(keyOf(jobId, input.id))?.cancelled === true
  }
}

/**
 * Tracking names the element of a timeout, but slows down quick functions. So it is left to the task's second attempt,
 * unless the stage has calls with side effects, whose time it does not affect.
 */
function firstTracking({ timeoutMs, input, shownAs = input.id }: RunningTask): TaskInput['tracking'] {
  return timeoutMs !== undefined && (shownAs.attempt > 0 || input.capacity !== undefined) ? {} : undefined
}

async function unlessInterrupted<T>(attempt: Attempt, awaited: Promise<T>): Promise<T | undefined> {
  const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
  attempt.interrupt = () => resolve(undefined)
  awaited.then(resolve, reject)
  try {
    return await promise
  } finally {
    attempt.interrupt = undefined
  }
}

function keyOf(jobId: string, id: TaskId): string {
  return `${jobId} ${attemptKey(id)}`
}

function matcher(jobId: string, ids?: readonly TaskId[]): (jobId: string, id: TaskId) => boolean {
  const keys = ids && new Set(ids.map(attemptKey))
  return (other, id) => other === jobId && (keys?.has(attemptKey(id)) ?? true)
}

/** With this error, leaders of both releases try the other peers. */
function leftToFormerPeers(): ShoalError {
  const text =
    'the query was planned with DuckDB 1.5, so its shuffles are left to the peers of Shoal 0.8.0, and none has run them: ' +
    'upgrade those peers, or Shoal in your program'
  return new ShoalError('PACKAGE_MISSING', { package: DUCKDB_PACKAGE, peer: '', wanted: '1.5' }, text)
}
