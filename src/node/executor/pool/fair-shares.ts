import { sessionOf } from '../../../rdd/index.ts'
import type { PoolTask } from './pool-types.ts'
import type { PoolWorkers } from './pool-workers.ts'
import { partitioned } from './waiting-tasks.ts'

/** Usage counts half after each worker has run tasks for this long. */
const HALF_LIFE_MS = 5_000
/** Less usage counts as none, so that a stream of new programs cannot starve an old one. */
const USAGE_MIN = 1e-3
/** Programs whose usage is remembered. The one that ran longest ago goes first. */
const PROGRAMS_MAX = 256

/**
 * Decides which program gets a free worker: the one with the fewest busy workers, and among those the one with the
 * least recent usage. Usage is time, so many short tasks may follow a long one of another program. Part of `PoolMachine`.
 */
export class FairShares<Task extends PoolTask> {
  readonly #workers: PoolWorkers<Task>
  /** Session → the moving average of its fraction of the workers' time, as of `atMs`. */
  readonly #usage = new Map<string, { fraction: number; atMs: number }>()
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
    this.#usage.delete(session)
    this.#usage.set(session, { fraction, atMs: this.#workedMs })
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
    const busy = this.#workers.all.flatMap(({ batch: [first] }) => (first ? programOf(first.task) : []))
    // Usage is at most 1, so it only breaks ties.
    const ranks = programs.map(
      session =>
        2 * busy.filter(other => other === session).length + Math.max(USAGE_MIN, this.#usageOf(session)),
    )
    const next = programs[ranks.indexOf(Math.min(...ranks))]
    return partitioned(queue, task => programOf(task) === next).flat()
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

  #usageOf(session: string): number {
    const usage = this.#usage.get(session)
    return usage === undefined ? 0 : usage.fraction * decay(this.#workedMs - usage.atMs)
  }
}

function decay(ms: number): number {
  return 2 ** (-ms / HALF_LIFE_MS)
}

function programOf({ task }: PoolTask): string {
  return sessionOf(task.jobId)
}

/** In the order of their first tasks. */
function programsOf(queue: readonly PoolTask[]): string[] {
  const programs = new Set<string>()
  let jobId: string | undefined
  for (const { task } of queue) if (task.jobId !== jobId) programs.add(sessionOf((jobId = task.jobId)))
  return [...programs]
}
