import { SCHEDULER } from '../../config.ts'
import type { TaskMetrics } from '../../plan/task.ts'
import type { ExecutorCapacity, ExecutorState } from './executor-capacity.ts'

/** The shuffle data that a stage reads, and the number of peers that hold it. */
export interface ScatteredInput {
  holders: number
  bytes: number
}

/** Moving a queued task fetches its buckets a second time, so it must save this multiple of the time of a fetch. */
const MOVE_GAIN = 2

/**
 * The *readers* of a stage with scattered input: the only executors that get its tasks. Each reader needs a connection
 * and a request for every holder, so their number follows the stage's bytes, and then the cost of its finished tasks.
 */
export class ReaderLimit {
  readonly peers = new Set<string>()
  readonly #holders: number
  #count: number
  #tasksLeft: number
  readonly #cost = new WarmMean()
  /** By reader. */
  readonly #durations = new Map<string, WarmMean>()
  /** When a task last ended, or the first input arrived. Initially when the stage became due. */
  #progressMs: number
  #hasInput = false
  /** A task has failed, and its retry belongs on another executor. */
  hasFailure = false

  constructor({ holders, bytes }: ScatteredInput, tasks: number, nowMs: number) {
    const pairs = Math.max(SCHEDULER.freePairs, bytes / SCHEDULER.pairBytes)
    this.#count = Math.max(SCHEDULER.readersMin, Math.ceil(pairs / holders))
    this.#holders = holders
    this.#tasksLeft = tasks
    this.#progressMs = nowMs
  }

  /** The number of readers that the stage should have. It never falls. */
  get count(): number {
    return this.#count
  }

  /** Whether some reader has fetched the input of its first tasks. */
  get hasInput(): boolean {
    return this.#hasInput
  }

  /** If no task has ended by then, the tasks are costly or their readers are stuck, and the limit is lifted. */
  stallsAtMs(slowdown: number): number {
    const { readerStallHolderMs, refetchMaxMs, readerInputMaxMs } = SCHEDULER
    const stallMs = Math.min(this.#holders * readerStallHolderMs, refetchMaxMs)
    return this.#progressMs + (this.#hasInput ? stallMs : readerInputMaxMs) * slowdown
  }

  /** The tasks that each worker of a reader may have. The first are few, so that most are left for further readers. */
  depth(executors: ExecutorCapacity): number {
    const depthMax = this.#cost.ms > 0 ? SCHEDULER.readerDepthMax : SCHEDULER.readerFirstDepthMax
    return Math.min(Math.ceil(this.#tasksPerWorker(executors)), depthMax)
  }

  /** Whether other readers should take over the tasks that are queued at this one. */
  isBehind({ peer, running, workers }: ExecutorState): boolean {
    const queuedMs = (running.size / workers - 1) * (this.#durations.get(peer)?.leastMs ?? 0)
    return queuedMs >= MOVE_GAIN * this.#refetchMs
  }

  /** Replaces unsuited readers, and adds missing ones. In an idle mesh, each job gets the same, with their connections. */
  choose(executors: ExecutorCapacity, isSuited: (executor: ExecutorState) => boolean): void {
    for (const peer of this.peers) {
      const executor = executors.get(peer)
      if (executor === undefined || !isSuited(executor)) this.peers.delete(peer)
    }
    for (const executor of executors.byLoad) {
      if (this.peers.size >= this.#count) break
      if (isSuited(executor)) this.peers.add(executor.peer)
    }
  }

  onInput(nowMs: number): void {
    if (!this.#hasInput) this.#progressMs = nowMs
    this.#hasInput = true
  }

  onFinished(executors: ExecutorCapacity, peer: string, metrics: TaskMetrics, nowMs: number): void {
    const worker = `${peer} ${metrics.worker}`
    const durationMs = metrics.durationMs / executors.slowdown
    this.#progressMs = nowMs
    this.#tasksLeft = Math.max(1, this.#tasksLeft - 1)
    this.#durations.getOrInsertComputed(peer, () => new WarmMean()).add(worker, durationMs)
    // On a busy host, most of the duration is a wait for a core, which further readers would only lengthen.
    this.#cost.add(worker, Math.max(metrics.cpuMs ?? durationMs, durationMs * SCHEDULER.readerWaitShare))
    const tasks = this.#tasksPerWorker(executors)
    if (tasks * this.#cost.leastMs < MOVE_GAIN * this.#refetchMs) return
    this.#count = Math.ceil((this.#count * tasks * this.#cost.ms) / this.#refetchMs)
  }

  get #refetchMs(): number {
    return this.#holders * SCHEDULER.refetchHolderMs
  }

  /** Readers that are yet to be chosen count like the others. */
  #tasksPerWorker(executors: ExecutorCapacity): number {
    const workers = this.peers.values().reduce((sum, peer) => sum + (executors.get(peer)?.workers ?? 1), 0)
    return this.#tasksLeft / ((workers / this.peers.size) * this.#count)
  }
}

/** The mean time of tasks, without each worker's first one, which waits for connections. */
class WarmMean {
  readonly #workers = new Set<string>()
  #totalMs = 0
  #tasks = 0

  get ms(): number {
    return this.#totalMs / Math.max(1, this.#tasks)
  }

  /** The mean if each worker has also paused to compile. */
  get leastMs(): number {
    return Math.max(0, this.ms - (this.#workers.size * SCHEDULER.readerWarmUpMs) / Math.max(1, this.#tasks))
  }

  add(worker: string, ms: number): void {
    if (this.#workers.has(worker)) {
      this.#totalMs += ms
      this.#tasks += 1
    } else this.#workers.add(worker)
  }
}
