import type { FreezeEnvironment } from '../lineage/freeze.ts'
import type { CaptureEnvironment } from '../lineage/operand.ts'
import type { Detacher } from '../plan/detached-job.ts'
import type { RemoteFiles } from '../io/remote/remote-files.ts'
import type { JobGroups } from './job-groups.ts'

/** What every RDD of one context shares. The context and the RDDs that are to be kept are declared in context.ts. */
export interface DatasetEnvironment extends FreezeEnvironment, CaptureEnvironment {
  files: RemoteFiles
  /** Runs jobs, and knows those under way by group and tag. */
  runner: JobGroups
  /** Takes on jobs that need no client; only a mesh does. */
  detacher: Detacher | undefined
  /** Directories of checkpoints that nobody named: they end with the context. */
  checkpoints: Set<string>
  /** Partitions of parallelize, range and (at least) textFile where the call names none. */
  defaultPartitions: number
}
