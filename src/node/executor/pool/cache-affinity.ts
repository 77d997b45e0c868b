import { cachedBlockId, type CacheKey, type TaskInput } from '../../../rdd/index.ts'

type Reads = Pick<TaskInput, 'holders'>

/** Tells `TaskPlacement` which worker last read each cached partition, since it may still have a local copy. */
export class CacheAffinity {
  /** The last reader of each partition that this peer caches. */
  readonly #readers = new Map<string, number | undefined>()

  add(key: CacheKey): void {
    this.#readers.set(cachedBlockId(key), undefined)
  }

  forget(key: CacheKey): void {
    this.#readers.delete(cachedBlockId(key))
  }

  /** Called when a worker exits, because its number may be reused. */
  forgetWorker(worker: number): void {
    for (const [id, reader] of this.#readers) if (reader === worker) this.#readers.set(id, undefined)
  }

  recordRead({ holders }: Reads, worker: number): void {
    for (const id in holders) if (this.#readers.has(id)) this.#readers.set(id, worker)
  }

  /** Whether the task reads a partition that is cached here. */
  readsCached({ holders }: Reads): boolean {
    for (const id in holders) if (this.#readers.has(id)) return true
    return false
  }

  /** Whether the worker was the last to read something that the task reads. */
  prefers({ holders }: Reads, worker: number): boolean {
    for (const id in holders) if (this.#readers.get(id) === worker) return true
    return false
  }
}
