import { moduleBeside, raceAbort, withDeadline } from '../../base/index.ts'
import type { Reader } from '../../node/readers.ts'
import { POSTGRES } from '../config.ts'
import { PgliteProcess } from '../pglite/pglite-process.ts'
import type { CatalogQuestion } from '../request.ts'

type CatalogProcess = PgliteProcess<CatalogQuestion>

const MAIN = moduleBeside(import.meta.url, 'catalog-main')
/** The user of all tokens in the catalog. */
const TOKEN_USER = 'read'

/** Starts catalog processes on demand. PGlite is no sandbox, so readers never share one. */
export class CatalogPool {
  /** The least recently used first. */
  readonly #processes = new Map<string, CatalogProcess>()
  #freed = Promise.withResolvers<void>()

  async ask(reader: Reader | undefined, question: CatalogQuestion, signal: AbortSignal): Promise<Uint8Array> {
    using deadline = withDeadline('the catalog query', POSTGRES.catalogMs, signal)
    for (;;) {
      deadline.throwIfAborted()
      const process = this.#take(reader)
      if (process !== undefined)
        return await process.ask(question, deadline).finally(() => this.#wakeWaiters())
      await raceAbort(this.#freed.promise, deadline)
    }
  }

  close(): void {
    for (const process of this.#processes.values()) process.kill()
  }

  #wakeWaiters(): void {
    this.#freed.resolve()
    this.#freed = Promise.withResolvers()
  }

  /** Undefined if the caller must wait. */
  #take(reader: Reader | undefined): CatalogProcess | undefined {
    for (const [key, { isAlive }] of this.#processes) if (!isAlive) this.#processes.delete(key)
    // Not the name, which a later reader with other tables may have too.
    const key = reader?.verifier.storedKey ?? TOKEN_USER
    const own = this.#processes.get(key)
    if (own?.isBusy) return undefined
    if (own === undefined && this.#processes.size >= POSTGRES.catalogsMax) {
      const evicted = this.#processes.values().find(({ isBusy }) => !isBusy)
      if (evicted === undefined) return undefined
      evicted.kill()
    }
    const process = own ?? new PgliteProcess('catalog', MAIN, reader?.name ?? TOKEN_USER)
    this.#processes.delete(key)
    this.#processes.set(key, process)
    return process
  }
}
