import { attemptKey, partName } from '../../../rdd/index.ts'
import type { ExecutorJob } from '../executor-jobs.ts'
import { PartFiles, type PartTarget, type StoredPart } from './part-files.ts'
import type { RunningTask } from '../pool/task-host.ts'

const NOWHERE: NonNullable<ExecutorJob['save']> = { path: '', format: 'lines' }

export interface TaskPartsPorts {
  /** Of a job that is not over yet. */
  saveOf(jobId: string): ExecutorJob['save']
  /** Stores a part file of a saved dataset, durably but not visible before the whole is committed. */
  putPart(part: PartTarget, source: AsyncIterable<Uint8Array>): Promise<StoredPart>
}

/** The part files of tasks, by what each is called in its job's output. */
export class TaskParts {
  readonly #ports: TaskPartsPorts
  readonly #files: PartFiles

  constructor(ports: TaskPartsPorts) {
    this.#ports = ports
    this.#files = new PartFiles((part, source) => ports.putPart(part, source))
  }

  /** Resolves when the next bytes may come. */
  async write(task: RunningTask, bytes: Uint8Array): Promise<void> {
    await this.#files.write(keyOf(task), this.#targetOf(task), bytes)
  }

  async close(task: RunningTask): Promise<StoredPart> {
    return await this.#files.close(keyOf(task), this.#targetOf(task))
  }

  async abandon(task: RunningTask): Promise<void> {
    await this.#files.abandon(keyOf(task))
  }

  #targetOf({ jobId, input }: RunningTask): PartTarget {
    const { partition, term, attempt } = input.id
    const { path, format, replication, kept, isNamed = false } = this.#ports.saveOf(jobId) ?? NOWHERE
    if (kept !== undefined || isNamed) {
      return {
        path: `${path}/${partName(partition, kept?.suffix ?? '')}`,
        format,
        replication,
        kept: true,
        isNamed,
      }
    }
    const part = partName(partition, '')
    const job = jobId.replaceAll('/', '-')
    return { path: `${path}/_attempts/${job}/${part}.${term}.${attempt}`, format, replication, kept: false }
  }
}

function keyOf({ jobId, input }: RunningTask): string {
  return `${jobId} ${attemptKey(input.id)}`
}
