import type { TaskHost, TaskHosts, WorkerUsage } from './task-host.ts'
import { MemoryGrants } from '../worker/memory-grants.ts'
import { WorkerHandle } from './worker-handle.ts'
import { ThreadLink } from './thread-link.ts'
import type { WorkerSettings } from '../worker/worker-protocol.ts'
import type { WorkerServices } from './worker-services.ts'

export interface WorkerThreadsOptions {
  workers: number
  /** What all are told alike. */
  settings: WorkerSettings
  /** What their tasks may hold together. */
  memoryBytes: number
  /** Heap of one… */
  oldSpaceMb: number
  /** …and of one that runs without others. */
  aloneOldSpaceMb: number
  /** Encoded bytes of broadcasts that each keeps between tasks. */
  broadcastBytes: number
  services: WorkerServices
}

/** Workers that are threads of the peer's process, with one account of the memory that their tasks hold. */
export class WorkerThreads implements TaskHosts {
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
      services,
      events: {
        ...events,
        onExit: (begun, error) => {
          // It has no memory any more, whatever it had.
          this.#grants.resize(worker, 0)
          events.onExit(begun, error)
        },
      },
    })
  }

  close(): void {}

  /** They are part of the peer's process. */
  get usage(): WorkerUsage {
    return { residentBytes: 0, processorMs: 0 }
  }
}
