import { mkdtemp, rm } from 'node:fs/promises'
import { draftsPrefixIn, type DraftPlace } from '../../../dht/index.ts'
import { attemptKey, partName } from '../../../rdd/index.ts'
import type { ExecutorJob } from '../executor-jobs.ts'
import { PartFiles, type PartTarget, type PutPart, type StoredPart } from './part-files.ts'
import type { RunningTask } from '../pool/task-host.ts'
import type { PartChunk } from '../worker/worker-protocol.ts'

const NOWHERE: NonNullable<ExecutorJob['save']> = { path: '', format: 'lines' }

export interface TaskPartsPorts {
  /** Undefined once the job has ended. */
  saveOf(jobId: string): ExecutorJob['save']
  putPart: PutPart
  /** The directory of the block store. */
  dataDirectory: string
  /** The size of a block. Undefined while this peer accepts no blocks. */
  draftBlockBytes(): number | undefined
}

/**
 * Names and writes the part file of each task attempt that saves a partition. For a large part, it gives the worker a
 * directory for drafts: block files that the worker writes itself and the peer adopts. `OutcomeHandler` closes or
 * abandons the part when the attempt ends, which also removes that directory.
 */
export class TaskParts {
  readonly #ports: TaskPartsPorts
  readonly #files: PartFiles
  /** The draft directory of each attempt that requested one. Undefined if it could not be created. */
  readonly #drafts = new Map<string, Promise<string | undefined>>()

  constructor(ports: TaskPartsPorts) {
    this.#ports = ports
    this.#files = new PartFiles((part, source) => ports.putPart(part, source))
  }

  /** Creates the attempt's draft directory. If this returns undefined, the worker sends bytes instead. */
  async openDrafts(task: RunningTask): Promise<DraftPlace | undefined> {
    const partitionBytes = this.#ports.draftBlockBytes()
    if (partitionBytes === undefined) return undefined
    const key = keyOf(task)
    const made =
      this.#drafts.get(key) ?? mkdtemp(draftsPrefixIn(this.#ports.dataDirectory)).catch(() => undefined)
    this.#drafts.set(key, made)
    const directory = await made
    return directory === undefined
      ? undefined
      : { directory, format: this.#targetOf(task).format, partitionBytes }
  }

  /** Resolves when the next piece may be written. */
  async write(task: RunningTask, piece: PartChunk): Promise<void> {
    const key = keyOf(task)
    await this.#files.write(key, { ...this.#targetOf(task), isLarge: this.#drafts.has(key) }, piece)
  }

  async close(task: RunningTask): Promise<StoredPart> {
    try {
      return await this.#files.close(keyOf(task), this.#targetOf(task))
    } finally {
      await this.#removeDrafts(keyOf(task))
    }
  }

  async abandon(task: RunningTask): Promise<void> {
    await this.#files.abandon(keyOf(task))
    await this.#removeDrafts(keyOf(task))
  }

  async #removeDrafts(key: string): Promise<void> {
    const made = this.#drafts.get(key)
    this.#drafts.delete(key)
    const directory = await made
    if (directory === undefined) return
    // A dying worker may still create a file. Anything left over is removed when the peer restarts.
    await rm(directory, { recursive: true, force: true, maxRetries: 3 }).catch(() => undefined)
  }

  #targetOf({ jobId, input }: RunningTask): PartTarget {
    const { partition, term, attempt } = input.id
    const { path, format, replication, kept, isNamed = false } = this.#ports.saveOf(jobId) ?? NOWHERE
    if (kept !== undefined || isNamed) {
      return {
        path: `${path}/${partName(partition, kept?.suffix ?? '')}`,
        format,
        replication,
        commitsItself: true,
        isNamed,
      }
    }
    const part = partName(partition, '')
    const job = jobId.replaceAll('/', '-')
    return {
      path: `${path}/_attempts/${job}/${part}.${term}.${attempt}`,
      format,
      replication,
      commitsItself: false,
    }
  }
}

function keyOf({ jobId, input }: RunningTask): string {
  return `${jobId} ${attemptKey(input.id)}`
}
