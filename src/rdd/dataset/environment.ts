import type { FreezeEnvironment } from '../lineage/freeze.ts'
import type { CaptureEnvironment } from '../lineage/operand.ts'
import type { Detacher } from '../plan/detached-job.ts'
import type { RemoteFiles } from '../io/remote/remote-files.ts'
import type { JobGroups } from './job-groups.ts'

/** State shared by all RDDs of a context. context.ts adds the context itself and the persisted RDDs. */
export interface DatasetEnvironment extends FreezeEnvironment, CaptureEnvironment {
  files: RemoteFiles
  /** Runs jobs, and tracks them by group and tag. */
  runner: JobGroups
  /** Only a mesh has one. */
  detacher: Detacher | undefined
  /** Directories of unnamed checkpoints, which are removed with the context. */
  checkpoints: Set<string>
  /** The default partition count of parallelize and range. It also caps the default minimum of textFile. */
  defaultPartitions: number
  /** For sources that do not have this option. */
  integers: 'bigint' | 'number' | undefined
}
