import { systemClock } from '../../base/index.ts'
import { diskId } from '../disk/disk-id.ts'
import type { Executor } from '../executor/executor.ts'
import type { ReporterParts } from '../status/peer-reporter.ts'
import { VERSION } from '../version.ts'
import type { PeerCore } from './peer-core.ts'
import type { PeerCapacity } from './create-executor.ts'

interface ReportedServices extends Pick<
  ReporterParts,
  'membership' | 'files' | 'blocks' | 'fullPeers' | 'newMesh' | 'servers' | 'startedMs'
> {
  executor: Executor
  capacity: PeerCapacity
}

/** Connects the status and vitals of a peer to the services that they describe. */
export function reporterParts(
  { options, base, meshLog }: PeerCore,
  { executor, capacity, ...services }: ReportedServices,
): ReporterParts {
  return {
    ...services,
    transport: base.transport,
    meshLog,
    version: VERSION,
    meshId: base.meshId,
    name: base.name,
    workers: capacity.workers,
    resources: options.resources,
    tasksBytes: capacity.budget.tasksBytes,
    workerUsage: () => executor.workerUsage,
    clock: systemClock,
    runningTasks: () => executor.runningTasks,
    executor,
    memoryBytes: options.memoryBytes,
    diskId: () => diskId(options.dataDirectory),
  }
}
