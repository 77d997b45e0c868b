import { hash } from 'node:crypto'
import { asFileId, ShoalError, withDeadline, type AbortOptions } from '../../../base/index.ts'
import { collectGarbage } from '../../../base/process/garbage.ts'
import { HELD_FILES_PER_ENTRY, namespaceHold } from '../../../dht/client.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import { SESSION_FILES } from '../../config.ts'
import type { SessionFiles } from '../../files/session-files.ts'

type SessionStore = Pick<SessionFiles, 'newResultPath' | 'discard'>

interface Hold {
  /** The directory whose removal ends it. */
  path: string
  /** When the mesh last confirmed it, by the wall clock, which also runs while the machine sleeps. */
  confirmedMs: number
}

/**
 * A session's holds, which keep files readable for its jobs after they are removed or replaced. A hold ends when its
 * owners are garbage-collected, or with the session. Owners of the same files share one, which spares a log entry.
 */
export class FileHolds {
  readonly #access: MeshAccess
  readonly #store: SessionStore
  /** By a hash of the file ids. */
  readonly #holds = new Map<string, WeakRef<Hold>>()
  /** The only strong references to the holds. */
  readonly #owned = new WeakMap<object, Hold>()
  readonly #unreachable = new FinalizationRegistry<{ key: string; path: string }>(({ key, path }) => {
    if (this.#holds.get(key)?.deref() === undefined) this.#holds.delete(key)
    this.#store.discard(path)
    this.#collectedMs = Date.now()
  })
  #collectedMs = Date.now()

  constructor(access: MeshAccess, store: SessionStore) {
    this.#access = access
    this.#store = store
  }

  /** See `FileResolver.hold`. */
  async hold(fileIds: readonly string[], owners: readonly object[], options: AbortOptions): Promise<boolean> {
    try {
      const hold = this.#holdOf(fileIds)
      for (const owner of owners) this.#owned.set(owner, hold)
      if (Date.now() - hold.confirmedMs > SESSION_FILES.holdConfirmedMs)
        await this.#confirm(hold, fileIds, options)
      return true
    } catch (error) {
      // A file is gone already, or the log takes no entry now.
      if (error instanceof ShoalError || options.signal?.aborted === true) return false
      throw error
    }
  }

  #holdOf(fileIds: readonly string[]): Hold {
    const key = hash('sha256', fileIds.join())
    const known = this.#holds.get(key)?.deref()
    if (known !== undefined) return known
    this.#collectIfOverdue()
    const hold = { path: this.#store.newResultPath(), confirmedMs: -Infinity }
    this.#holds.set(key, new WeakRef(hold))
    this.#unreachable.register(hold, { key, path: hold.path })
    return hold
  }

  /** A loop that allocates little may go for hundreds of batches without a collection, and hold the files of each. */
  #collectIfOverdue(): void {
    if (this.#holds.size === 0 || Date.now() - this.#collectedMs < SESSION_FILES.holdCollectionMs) return
    this.#collectedMs = Date.now()
    collectGarbage('major')
  }

  async #confirm(hold: Hold, fileIds: readonly string[], options: AbortOptions): Promise<void> {
    for (let at = 0; at < fileIds.length; at += HELD_FILES_PER_ENTRY) {
      using signal = withDeadline('holding files', SESSION_FILES.holdTimeoutMs, options.signal)
      const head = { path: hold.path, fileIds: fileIds.slice(at, at + HELD_FILES_PER_ENTRY).map(asFileId) }
      await this.#access.callAttached(namespaceHold, head, { signal })
    }
    hold.confirmedMs = Date.now()
  }
}
