import { sessionOf } from '../../../rdd/index.ts'
import type { PoolTask } from './pool-types.ts'
import type { PoolWorkers } from './pool-workers.ts'
import { needsResources, partitioned } from './waiting-tasks.ts'

/** Usage counts half after each worker has run tasks for this long. */
const HALF_LIFE_MS = 5_000
/** Less usage counts as none, so that a stream of new programs cannot starve an old one. */
const USAGE_MIN = 1e-3
/** Programs whose usage is remembered. The one that ran longest ago goes first. */
const PROGRAMS_MAX = 256
/** A job is not small once one of its tasks has taken this long. That leaves time to load DuckDB or packages. */
const SMALL_TASK_MS_MAX = 2_000

interface Usage {
  /** The moving average of the program's fraction of the workers' time, as of `atMs`. */
  fraction: number
  atMs: number
  /** The latest of its jobs that proved not to be small. */
  largeJob: string | undefined
}

/**
 * Decides for `PoolMachine` which program gets a free worker: the one with the fewest busy workers, and among those the
 * one with the least recent usage. Usage is time, so many short tasks may follow a long one of another program.
 */
export class FairShares<Task extends PoolTask> {
  readonly #workers: PoolWorkers<Task>
  /** By the program's pool or session. */
  readonly #usage = new Map<string, Usage>()
  /** The duration of all ended tasks, per slot. */
  #workedMs = 0

  constructor(workers: PoolWorkers<Task>) {
    this.#workers = workers
  }

  charge(task: Task, durationMs: number): void {
    const session = programOf(task)
    const ms = durationMs / this.#workers.slots
    this.#workedMs += ms
    const fraction = this.#usageOf(session) + 1 - decay(ms)
    const largeJob = durationMs > SMALL_TASK_MS_MAX ? task.task.jobId : this.#usage.get(session)?.largeJob
    this.#usage.delete(session)
    this.#usage.set(session, { fraction, atMs: this.#workedMs, largeJob })
    if (this.#usage.size > PROGRAMS_MAX) this.#usage.delete(this.#usage.keys().next().value!)
  }

  /** Whether no task of its program has ended here. */
  isNew(task: Task): boolean {
    return !this.#usage.has(programOf(task))
  }

  /** Puts the tasks of the next program first. */
  ordered(queue: Task[]): Task[] {
    const programs = programsOf(queue)
    if (programs.length < 2) return queue
    const busy = this.#runningPrograms()
    // Usage is at most 1, so it only breaks ties.
    const ranks = programs.map(
      session =>
        2 * busy.filter(other => other === session).length + Math.max(USAGE_MIN, this.#usageOf(session)),
    )
    const next = programs[ranks.indexOf(Math.min(...ranks))]
    return partitioned(queue, task => programOf(task) === next).flat()
  }

  /** The first task of each job that may be small, and whose program has no worker. */
  starved(queue: readonly Task[]): Task[] {
    const running = this.#runningPrograms()
    return firstsOfJobs(queue).filter(
      task =>
        !needsResources(task) &&
        !running.includes(programOf(task)) &&
        this.#usage.get(programOf(task))?.largeJob !== task.task.jobId,
    )
  }

  /** Workers that would go on with their batch while another program waits. */
  contended(queue: readonly Task[]): PoolWorkers<Task>['all'] {
    const programs = programsOf(queue)
    return this.#workers.all.filter(
      ({ state, phase, batch }) =>
        state === 'open' &&
        phase === 'ready' &&
        batch.length > 1 &&
        programs.some(session => session !== programOf(batch[0]!.task)),
    )
  }

  /** One entry for each busy worker. */
  #runningPrograms(): string[] {
    return this.#workers.all.flatMap(({ batch: [first] }) => (first ? programOf(first.task) : []))
  }

  #usageOf(session: string): number {
    const usage = this.#usage.get(session)
    return usage === undefined ? 0 : usage.fraction * decay(this.#workedMs - usage.atMs)
  }
}

function decay(ms: number): number {
  return 2 ** (-ms / HALF_LIFE_MS)
}

function programOf({ task }: PoolTask): string {
  return task.pool ?? sessionOf(task.jobId)
}

/** In the order of their first tasks. */
function programsOf(queue: readonly PoolTask[]): string[] {
  return [...new Set(firstsOfJobs(queue).map(programOf))]
}

/** The first task of each run of tasks that belong to one job. */
function firstsOfJobs<Task extends PoolTask>(queue: readonly Task[]): Task[] {
  return queue.filter(({ task }, at) => at === 0 || task.jobId !== queue[at - 1]!.task.jobId)
}
