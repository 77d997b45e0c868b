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
        this.#events.emit('batch')
      }
    }
    this.#loop = loop().catch((error: unknown) => {
      if (!signal.aborted) this.#events.emit('error', error)
    })
  }

  /** Lets a file arrive, and resolves when the loop's body has processed it. */
  async process(put: () => Promise<unknown>): Promise<void> {
    await Promise.all([once(this.#events, 'batch', { signal: AbortSignal.timeout(BATCH_TIMEOUT_MS) }), put()])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort()
    await this.#loop
  }
}
