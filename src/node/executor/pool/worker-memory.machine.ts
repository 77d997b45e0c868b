import { invariant } from '../../../base/index.ts'
import { WORKERS_PER_SLOT } from '../worker/memory-grants.ts'

export interface WorkerMemoryOptions {
  /** The memory limit for the peer and its workers together, above their idle usage. */
  bytesMax: number
  /** The number of workers that may run at once. */
  workers: number
  /** Memory of the machine or container that must stay free. */
  reserveBytes: number
}

/** Memory usage as the operating system reports it. */
export interface MemorySample {
  /** The growth of the peer's own process since its start. */
  peerBytes: number
  /** The free memory of the machine or container. */
  availableBytes: number
  /** The workers that have no task. */
  idle: readonly number[]
}

export type MemoryVerdict =
  /** `short`: tasks should spill instead of growing. */
  | { type: 'fine' | 'short' }
  /** This worker must be killed. `heldBytes` excludes its idle usage. */
  | { type: 'over'; worker: number; heldBytes: number }

interface Worker {
  idleBytes: number
  bytes: number
}

/** The share of the limit above which tasks are asked to spill. */
const SHORT_SHARE = 0.8
/** A small excess may be garbage, so it is tolerated until this many consecutive samples show it. */
const OVER_LIMIT_SAMPLES = 5
/** Above this share of the limit, a worker is killed immediately. */
const FAR_OVER_SHARE = 1.25

/**
 * The peer's OOM killer, to which `WorkerProcesses` feeds resident set sizes, because estimates and heap limits miss
 * buffers and native code. The victim is the largest worker. Idle workers go first if that frees enough, since they may
 * hold the models of inactive programs.
 */
export class WorkerMemoryMachine {
  readonly #options: WorkerMemoryOptions
  readonly #workers = new Map<number, Worker>()
  #overLimitSamples = 0

  constructor(options: WorkerMemoryOptions) {
    this.#options = options
  }

  /** Records the baseline of a worker that has loaded but run nothing. */
  ready(worker: number, idleBytes: number): void {
    this.#workers.set(worker, { idleBytes, bytes: idleBytes })
  }

  resident(worker: number, bytes: number): void {
    const known = this.#workers.get(worker)
    if (known !== undefined) known.bytes = bytes
  }

  gone(worker: number): void {
    this.#workers.delete(worker)
  }

  /** The worker's usage above its baseline. */
  heldBytes(worker: number): number {
    const known = this.#workers.get(worker)
    return known === undefined ? 0 : Math.max(0, known.bytes - known.idleBytes)
  }

  check({ peerBytes, availableBytes, idle }: MemorySample): MemoryVerdict {
    const { bytesMax, reserveBytes, workers } = this.#options
    const numbers = [...this.#workers.keys()]
    const held = numbers.reduce((sum, worker) => sum + this.heldBytes(worker), Math.max(0, peerBytes))
    const isStarved = availableBytes < reserveBytes
    this.#overLimitSamples = held > bytesMax || isStarved ? this.#overLimitSamples + 1 : 0
    if (this.#overLimitSamples >= OVER_LIMIT_SAMPLES || held > FAR_OVER_SHARE * bytesMax) {
      numbers.sort((a, b) => this.heldBytes(b) - this.heldBytes(a))
      const idleBytes = idle.reduce((sum, worker) => sum + this.heldBytes(worker), 0)
      const isIdleEnough = idleBytes >= Math.max(held - bytesMax, reserveBytes - availableBytes)
      const worker = isIdleEnough ? numbers.find(worker => idle.includes(worker)) : numbers[0]
      const heldBytes = worker === undefined ? 0 : this.heldBytes(worker)
      // A worker below its fair share is not the cause: the peer or another process is.
      if (worker !== undefined && (isIdleEnough || heldBytes > bytesMax / 2 / workers)) {
        this.#overLimitSamples = 0
        return { type: 'over', worker, heldBytes }
      }
    }
    return { type: isStarved || held > SHORT_SHARE * bytesMax ? 'short' : 'fine' }
  }

  assertInvariants(): void {
    invariant(
      this.#workers.size <= WORKERS_PER_SLOT * this.#options.workers,
      'no more workers are watched than there may be',
    )
  }
}
