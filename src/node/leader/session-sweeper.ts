import { hasCode, toWire, type Logger } from '../../base/index.ts'
import type { FileEntry } from '../../dht/index.ts'
import { SESSION_FILES } from '../config.ts'

export interface SessionSweeperParts {
  files: {
    ls(path: string): Promise<Pick<FileEntry, 'name' | 'path'>[]>
    rm(path: string, options: { recursive: boolean; skipTrash: boolean }): Promise<unknown>
  }
  /** True when a program renews that session's lease with this leader; undefined while this peer does not lead. */
  knows: (session: string) => boolean | undefined
  /** Deletes the snapshots of processes that are gone. */
  releaseSnapshots: () => Promise<void>
  log: Logger
}

/**
 * Removes the temporary files of sessions (connected programs) that died, and snapshots whose leases expired. `Peer`
 * runs it while it leads. It waits many sweeps, so that a program that was cut off or suspended can come back.
 */
export class SessionSweeper {
  readonly #parts: SessionSweeperParts
  /** Session → the number of consecutive sweeps in which it was unknown. */
  readonly #unknown = new Map<string, number>()
  #timer: NodeJS.Timeout | undefined
  #busy = false

  constructor(parts: SessionSweeperParts) {
    this.#parts = parts
  }

  start(): void {
    this.#timer = setInterval(() => void this.sweep(), SESSION_FILES.sweepEveryMs).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#unknown.clear()
  }

  /** Removes the directories of sessions that were unknown in `sweepsMin` consecutive sweeps. */
  async sweep(): Promise<void> {
    const { files, knows, releaseSnapshots, log } = this.#parts
    if (this.#busy) return
    this.#busy = true
    try {
      if (knows('') === undefined) {
        this.#unknown.clear()
        return
      }
      await releaseSnapshots().catch((error: unknown) =>
        log.debug({ error: toWire(error) }, 'could not delete snapshots'),
      )
      const folders = await files.ls(SESSION_FILES.folder)
      const seen = new Set(folders.map(({ name }) => name))
      for (const session of this.#unknown.keys()) if (!seen.has(session)) this.#unknown.delete(session)
      for (const { name, path } of folders) {
        const sweeps = knows(name) === false ? (this.#unknown.get(name) ?? 0) + 1 : 0
        this.#unknown.set(name, sweeps)
        if (sweeps < SESSION_FILES.sweepsMin) continue
        await files.rm(path, { recursive: true, skipTrash: true })
        log.info({ session: name }, 'removed the files of an expired session')
      }
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) log.debug({ error: toWire(error) }, 'could not sweep session files')
    } finally {
      this.#busy = false
    }
  }
}
