import { invariant } from '../../../base/index.ts'
import { WORKERS_PER_SLOT } from '../worker/memory-grants.ts'

export interface WorkerMemoryOptions {
  /** What the peer and its workers may have together, beyond what they take when idle. */
  bytesMax: number
  /** So many workers may run at once. */
  workers: number
  /** Of the machine or container, what is left to others. */
  reserveBytes: number
}

/** What the system says, in bytes. */
export interface MemoryLook {
  /** The peer's own process, beyond what it took when it had started. */
  peerBytes: number
  /** What the machine, or the container, has left. */
  availableBytes: number
  /** The workers that have no task. */
  idle: readonly number[]
}

export type MemoryVerdict =
  /** `short`: tasks are to spill rather than grow. */
  | { type: 'fine' | 'short' }
  /** This worker must go. `heldBytes`: beyond what it took when idle. */
  | { type: 'over'; worker: number; heldBytes: number }

interface Worker {
  idleBytes: number
  bytes: number
}

/** Of what they may have, peer and workers have so much before tasks are told to spill. */
const SHORT_SHARE = 0.8
/** A little more than they may have is garbage that is about to go: so many looks in a row it may stay. */
const OVER_LOOKS = 5
/** Much more than they may have is not waited for. */
const FAR_OVER_SHARE = 1.25

/**
 * Decides from what the system says that processes have whether a worker must go: estimates and heaps know nothing of
 * buffers and native code. The one that has the most goes, for the others have a right to their part. Idle
 * workers go first if that is enough: they may hold the models of programs that run nothing now.
 */
export class WorkerMemoryMachine {
  readonly #options: WorkerMemoryOptions
  readonly #workers = new Map<number, Worker>()
  #overLooks = 0

  constructor(options: WorkerMemoryOptions) {
    this.#options = options
  }

  /** The worker has loaded all that tasks need, and has run nothing. */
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

  /** Beyond what it took when idle. */
  heldBytes(worker: number): number {
    const known = this.#workers.get(worker)
    return known === undefined ? 0 : Math.max(0, known.bytes - known.idleBytes)
  }

  look({ peerBytes, availableBytes, idle }: MemoryLook): MemoryVerdict {
    const { bytesMax, reserveBytes, workers } = this.#options
    const numbers = [...this.#workers.keys()]
    const held = numbers.reduce((sum, worker) => sum + this.heldBytes(worker), Math.max(0, peerBytes))
    const isStarved = availableBytes < reserveBytes
    this.#overLooks = held > bytesMax || isStarved ? this.#overLooks + 1 : 0
    if (this.#overLooks >= OVER_LOOKS || held > FAR_OVER_SHARE * bytesMax) {
      numbers.sort((a, b) => this.heldBytes(b) - this.heldBytes(a))
      const idleBytes = idle.reduce((sum, worker) => sum + this.heldBytes(worker), 0)
      const isIdleEnough = idleBytes >= Math.max(held - bytesMax, reserveBytes - availableBytes)
      const worker = isIdleEnough ? numbers.find(worker => idle.includes(worker)) : numbers[0]
      const heldBytes = worker === undefined ? 0 : this.heldBytes(worker)
      // Below its even part it is not the one to blame: the peer is, or another process of the machine.
      if (worker !== undefined && (isIdleEnough || heldBytes > bytesMax / 2 / workers)) {
        this.#overLooks = 0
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
