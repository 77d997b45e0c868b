import type { TaskHost, TaskHosts, WorkerUsage } from './task-host.ts'
import { MemoryGrants } from '../worker/memory-grants.ts'
import { WorkerHandle } from './worker-handle.ts'
import { ThreadLink } from './thread-link.ts'
import type { WorkerSettings } from '../worker/worker-protocol.ts'
import type { WorkerServices } from './worker-services.ts'

export interface WorkerThreadsOptions {
  workers: number
  settings: WorkerSettings
  /** The memory limit for all tasks together. */
  memoryBytes: number
  /** The heap limit of a worker. */
  oldSpaceMb: number
  /** The heap limit of a worker that runs alone. */
  aloneOldSpaceMb: number
  /** The encoded size of the broadcasts that each worker may retain between tasks. */
  broadcastBytes: number
  services: WorkerServices
}

/**
 * Starts the workers of `WorkerPool` as threads: the default outside Linux, and where Node cannot spawn processes. They
 * read the peer's cache without a copy, but a crash in a task's native code ends the whole peer.
 */
export class WorkerThreads implements TaskHosts {
  /** The memory of threads is not measured. */
  readonly isMemoryShort = false
  readonly #options: WorkerThreadsOptions
  readonly #grants: MemoryGrants

  constructor(options: WorkerThreadsOptions) {
    this.#options = options
    this.#grants = MemoryGrants.of(options.workers, options.memoryBytes)
  }

  start({ worker, isLarge, events }: Parameters<TaskHosts['start']>[0]): TaskHost {
    const { settings, memoryBytes, oldSpaceMb, aloneOldSpaceMb, broadcastBytes, services } = this.#options
    const link = {
      settings: { ...settings, memoryBytes, memoryCells: this.#grants.cells, worker },
      oldSpaceMb: isLarge ? aloneOldSpaceMb : oldSpaceMb,
    }
    return new WorkerHandle({
      start: linkEvents => new ThreadLink(link, linkEvents),
      broadcastBytes,
      cacheDirectory: settings.cacheDirectory,
      services,
      events: {
        ...events,
        onExit: (begun, error) => {
          // Release the dead worker's grant.
          this.#grants.resize(worker, 0)
          events.onExit(begun, error)
        },
      },
    })
  }

  close(): void {}

  /** Zero, because threads count towards the peer's own process. */
  get usage(): WorkerUsage {
    return { residentBytes: 0, processorMs: 0 }
  }
}
