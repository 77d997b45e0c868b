import type { AbortOptions, asFileId, Logger, WireError } from '../../../base/index.ts'
import type { OutputMerge } from '../../../base/paths/output-layout.ts'
import type { FileStatus } from '../../../dht/index.ts'
import type { JobRecord, JobsCommand, JobsResult } from '../../../rdd/index.ts'
import type { RunsCommand } from '../../log/runs/runs-command.ts'
import type { RunsResult } from '../../log/runs/runs.machine.ts'
import type { RunsView } from '../runs/reconcile-runs.ts'

export interface DetachedPorts {
  jobs(): JobRecord[]
  /** Lists a directory of the mesh from this peer's copy of the log; undefined when there is none. */
  list(path: string): FileStatus[] | undefined
  exists(path: string): boolean
  read(path: string, options: AbortOptions & { onProgress: () => void }): Promise<Uint8Array>
  record(command: JobsCommand, options: AbortOptions): Promise<JobsResult>
  /** Resolves with the error if the log rejects the commit. Rejects if the outcome is unknown. */
  commitOutput(
    output: {
      path: string
      winner: string
      gathered: { directory: string; files: number }
      overwrite: boolean
      merge?: OutputMerge
      marker: ReturnType<typeof asFileId>
    },
    options: AbortOptions,
  ): Promise<WireError | undefined>
  /** Resolves when this peer has applied all that is committed. */
  readBarrier(options: AbortOptions): Promise<void>
  /** Creates a directory, unless it exists. */
  mkdir(path: string, options: AbortOptions): Promise<void>
  /** Deletes a path, bypassing the trash. A missing path is not an error. */
  remove(path: string, options: AbortOptions): Promise<void>
  /** Undefined: this leader takes no submitted programs. */
  runs?: {
    view(): RunsView
    propose(command: RunsCommand, options: AbortOptions): Promise<RunsResult>
  }
  /** This peer's estimate of the log time. */
  epochMs(): number
  log: Logger
}

/** What `DetachedDriver` needs from the scheduler, which treats each run as a separate job with the id `runIdOf`. */
export interface DetachedScheduling {
  /** @returns whether the plan has SQL of DuckDB 1.5 */
  adopt(job: JobRecord, planBytes: Uint8Array, done: readonly number[]): boolean
  accept(runId: string, partitions: readonly number[]): void
  /** @param error absent when the job is done */
  forget(runId: string, error?: WireError): void
  /** Cancels a job of any kind, as a client would. */
  cancel(jobId: string, reason: string): void | Promise<void>
  /** Renews the leases of these jobs' sessions, which have no client. */
  renew(runIds: readonly string[]): void
}
