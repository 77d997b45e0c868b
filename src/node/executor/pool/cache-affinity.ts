import { keptBlockId, type KeptKey, type TaskInput } from '../../../rdd/index.ts'

type Reads = Pick<TaskInput, 'holders'>

/** Which worker has read a kept partition last: it may have its rows decoded still. */
export class CacheAffinity {
  /** By partition that this peer keeps, the number of the worker. */
  readonly #readers = new Map<string, number | undefined>()

  keep(key: KeptKey): void {
    this.#readers.set(keptBlockId(key), undefined)
  }

  forget(key: KeptKey): void {
    this.#readers.delete(keptBlockId(key))
  }

  /** The worker is gone; another one may get its number. */
  forgetWorker(worker: number): void {
    for (const [id, reader] of this.#readers) if (reader === worker) this.#readers.set(id, undefined)
  }

  note({ holders }: Reads, worker: number): void {
    for (const id in holders) if (this.#readers.has(id)) this.#readers.set(id, worker)
  }

  /** Whether the task reads anything that is kept here. */
  knows({ holders }: Reads): boolean {
    for (const id in holders) if (this.#readers.has(id)) return true
    return false
  }

  /** Whether the worker was the last to read something that the task reads. */
  suits({ holders }: Reads, worker: number): boolean {
    for (const id in holders) if (this.#readers.get(id) === worker) return true
    return false
  }
}
