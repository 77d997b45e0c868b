import { EventEmitter, once } from 'node:events'
import type { Mesh } from '../../../src/node/index.ts'
import type { FileBatch } from '../../../src/sql/client.ts'

const BATCH_TIMEOUT_MS = 300_000

/** A loop over `newFiles` with `follow`, which runs in the background until it is disposed of. */
export class Follower implements AsyncDisposable {
  readonly #stop = new AbortController()
  readonly #events = new EventEmitter()
  readonly #loop: Promise<void>

  constructor(
    mesh: Mesh,
    pattern: string,
    checkpoint: string,
    body?: (batch: FileBatch) => Promise<unknown>,
  ) {
    const { signal } = this.#stop
    const loop = async (): Promise<void> => {
      for await (const batch of mesh.newFiles(pattern, { checkpoint, follow: true, signal })) {
        await body?.(batch)
        this.#events.emit('batch', performance.now())
      }
    }
    this.#loop = loop().catch((error: unknown) => {
      if (!signal.aborted) this.#events.emit('error', error)
    })
  }

  /**
   * Lets a file arrive, and resolves when the loop's body has processed it.
   * @returns the time until then, without a compaction of the checkpoint that may run before the caller resumes
   */
  async process(put: () => Promise<unknown>): Promise<number> {
    const startMs = performance.now()
    const processed = once(this.#events, 'batch', { signal: AbortSignal.timeout(BATCH_TIMEOUT_MS) })
    const [[endMs]] = await Promise.all([processed, put()])
    return Number(endMs) - startMs
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort()
    await this.#loop
  }
}
