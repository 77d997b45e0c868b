import { mkdtemp, rm } from 'node:fs/promises'
import { asError } from '../../../base/caught-value.ts'
import { ShoalError } from '../../../base/index.ts'
import { draftsPrefixIn, type DraftPlace } from '../../../dht/index.ts'
import { attemptKey } from '../../../rdd/index.ts'
import type { ExecutorJob } from '../executor-jobs.ts'
import type { RunningTask } from '../pool/task-host.ts'
import type { PartChunk } from '../worker/worker-protocol.ts'
import type { PutPart } from './store-part.ts'

export interface TaskPartsPorts {
  /** Undefined once the job has ended. */
  saveOf(jobId: string): ExecutorJob['save']
  putPart: PutPart
  /** The directory of the block store. */
  dataDirectory: string
  /** The size of a block. Undefined while this peer accepts no blocks. */
  draftBlockBytes(): number | undefined
}

interface Upload {
  push(chunk: PartChunk): Promise<void>
  /** Ends the source, with an error if one is given. */
  end(error?: Error): void
  done: Promise<void>
}

/**
 * Streams what each task attempt saves into the mesh. A write waits until the upload has taken its bytes, so nothing
 * queues up here. For a large part, it gives the worker a directory for drafts: block files that the worker writes
 * itself and the peer adopts. `OutcomeHandler` closes or abandons the part, which also removes that directory.
 */
export class TaskParts {
  readonly #ports: TaskPartsPorts
  readonly #uploads = new Map<string, Upload>()
  /** The draft directory of each attempt that requested one. Undefined if it could not be created. */
  readonly #drafts = new Map<string, Promise<string | undefined>>()

  constructor(ports: TaskPartsPorts) {
    this.#ports = ports
  }

  /** Creates the attempt's draft directory. If this returns undefined, the worker sends bytes instead. */
  async openDrafts(task: RunningTask): Promise<DraftPlace | undefined> {
    const partitionBytes = this.#ports.draftBlockBytes()
    const format = this.#ports.saveOf(task.jobId)?.format
    if (partitionBytes === undefined || format === undefined) return undefined
    const directory = await this.#drafts.getOrInsertComputed(keyOf(task), () =>
      mkdtemp(draftsPrefixIn(this.#ports.dataDirectory)).catch(() => undefined),
    )
    return directory === undefined ? undefined : { directory, format, partitionBytes }
  }

  /** Resolves when the next chunk may be written. */
  async write(task: RunningTask, chunk: PartChunk): Promise<void> {
    await this.#uploadOf(task).push(chunk)
  }

  /** Resolves when the part is durable. A task that wrote nothing has an empty part. */
  async close(task: RunningTask): Promise<void> {
    await this.#end(keyOf(task), this.#uploadOf(task))
  }

  async abandon(task: RunningTask): Promise<void> {
    const reason = new ShoalError('CANCELLED', { what: 'a part file of a failed task' })
    await this.#end(keyOf(task), this.#uploads.get(keyOf(task)), reason).catch(() => undefined)
  }

  #uploadOf(task: RunningTask): Upload {
    const { jobId, input } = task
    const key = keyOf(task)
    return this.#uploads.getOrInsertComputed(key, () =>
      openUpload(async source => {
        const save = this.#ports.saveOf(jobId)
        if (save === undefined)
          throw new ShoalError('CANCELLED', { what: 'a part file of a job that has ended' })
        await this.#ports.putPart({ save, id: input.id, isLarge: this.#drafts.has(key) }, source)
      }),
    )
  }

  async #end(key: string, upload: Upload | undefined, error?: Error): Promise<void> {
    const drafts = this.#drafts.get(key)
    this.#uploads.delete(key)
    this.#drafts.delete(key)
    upload?.end(error)
    try {
      await upload?.done
    } finally {
      const directory = await drafts
      // A dying worker may still create a file. Anything left over is removed when the peer restarts.
      if (directory !== undefined)
        await rm(directory, { recursive: true, force: true, maxRetries: 3 }).catch(() => undefined)
    }
  }
}

function keyOf({ jobId, input }: RunningTask): string {
  return `${jobId} ${attemptKey(input.id)}`
}

/** An unbuffered channel from `push` to the file writer. */
function openUpload(put: (source: AsyncIterable<PartChunk>) => Promise<void>): Upload {
  let offer: PartChunk | undefined
  let isEnded = false
  let failure: Error | undefined
  let taken = Promise.withResolvers<void>()
  let offered = Promise.withResolvers<void>()
  async function* source(): AsyncGenerator<PartChunk> {
    for (;;) {
      if (failure !== undefined) throw failure
      if (offer !== undefined) {
        const chunk = offer
        offer = undefined
        yield chunk
        taken.resolve()
        continue
      }
      if (isEnded) return
      await offered.promise
      offered = Promise.withResolvers()
    }
  }
  const done = put(source())
  // Propagate the failure, so that no push waits for a consumer that has stopped.
  done.catch((error: unknown) => {
    failure ??= asError(error)
    taken.reject(failure)
  })
  taken.promise.catch(() => {})
  return {
    async push(chunk) {
      if (failure !== undefined) throw failure
      taken = Promise.withResolvers()
      offer = chunk
      offered.resolve()
      await taken.promise
    },
    end(error) {
      isEnded = true
      failure ??= error
      offered.resolve()
    },
    done,
  }
}
