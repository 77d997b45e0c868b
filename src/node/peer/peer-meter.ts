import { opendir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { raceAbort, ShoalError, withExactDeadline } from '../../base/index.ts'
import type { JobEvent } from '../../rdd/index.ts'
import type { Mesh } from '../client/mesh.ts'
import type { DataDirectory } from '../disk/data-directory.ts'
import type { Executor } from '../executor/executor.ts'
import type { EventLog } from '../jobs/events/event-log.ts'
import type { JobService } from '../jobs/leader/job-service.ts'
import type { MeshLog } from '../log/mesh-log.ts'
import { peerStatus, type PeerStatus } from '../messages/log-messages.ts'
import { countActiveTasks, vitals, type PeerVitals } from '../messages/report-messages.ts'
import type { RunRecord, ScheduleRecord } from '../messages/run-messages.ts'
import type { PeerTransport, RequestWatcher } from '../../net/index.ts'

export interface MeterReading {
  status: PeerStatus
  vitals: PeerVitals
  connections: { peer: number; client: number }
  folderBytes: { log: number; events: number; outputs: number }
  commitIndex: number
  runningJobs: number
  /** Those that were reported to this peer while it led. */
  smallQueries: number
  /** 0 unless this peer leads. */
  pendingTasks: number
  /** Those of the whole mesh. Undefined if no leader has told them. */
  activeTasks: number | undefined
  runs: RunRecord[]
  schedules: ScheduleRecord[]
  tasks: Executor['tally']
  workers: Executor['workerUsage']
}

interface MeterParts {
  transport: PeerTransport
  meshLog: MeshLog
  executor: Executor
  jobs: JobService
  events: EventLog
  directory: DataDirectory
}

/** How long directory sizes are cached. A large shuffle has thousands of files. */
const FOLDERS_AGE_MS = 30_000
/** How long a scrape waits for the leader: far less than the 10 s after which Prometheus gives up. */
const LEADER_WAIT_MS = 1_000

/** The meter of each peer in this process. It is not a field of `Peer` or `Mesh`, because those are public API. */
export const METERS = new WeakMap<Mesh, PeerMeter>()

/**
 * The source of one peer's metrics, which the HTTP metrics endpoint finds through `METERS`. It works without a
 * leader, and it has hooks for the peer's requests and job events.
 */
export class PeerMeter {
  readonly #parts: MeterParts
  #folders: { atMs: number; bytes: Promise<MeterReading['folderBytes']> } | undefined

  constructor(parts: MeterParts) {
    this.#parts = parts
  }

  /** Observes the requests that this peer serves and the jobs that it leads. A later call replaces the listeners. */
  watch(onRequest: RequestWatcher, onJobEvent: (event: JobEvent) => void): void {
    this.#parts.transport.watchRequests(onRequest)
    this.#parts.events.onAppend = onJobEvent
  }

  async read(signal: AbortSignal): Promise<MeterReading> {
    const { transport, meshLog, executor, jobs } = this.#parts
    const folderBytes = await raceAbort(this.#folderBytes(), signal)
    const connections = { peer: 0, client: 0 }
    for (const { role } of transport.connections()) connections[role] += 1
    return {
      commitIndex: meshLog.log.status().commitIndex,
      status: (await transport.call(transport.self, peerStatus, {}, { signal })).head,
      vitals: (await transport.call(transport.self, vitals, {}, { signal })).head,
      connections,
      folderBytes,
      runningJobs: meshLog.state.jobs.list().filter(({ status }) => status === 'running').length,
      smallQueries: jobs.smallQueries.count,
      pendingTasks: jobs.leading?.pendingTasks() ?? 0,
      activeTasks: await this.#activeTasks(signal),
      runs: meshLog.state.runs.list(),
      schedules: meshLog.state.runs.schedules(),
      tasks: executor.tally,
      workers: executor.workerUsage,
    }
  }

  async #activeTasks(signal: AbortSignal): Promise<number | undefined> {
    const { meshLog } = this.#parts
    if (meshLog.log.leader() === undefined) return undefined
    using deadline = withExactDeadline('the count of active tasks', LEADER_WAIT_MS, signal)
    try {
      return (await meshLog.leader.call(countActiveTasks, {}, { signal: deadline })).tasks
    } catch (error) {
      // The other metrics matter most when the leader is in trouble. A leader of 0.8.0 does not know the request.
      if (error instanceof ShoalError) return undefined
      throw error
    }
  }

  async #folderBytes(): Promise<MeterReading['folderBytes']> {
    const { metaPath, eventsPath, outputPath } = this.#parts.directory
    const atMs = performance.now()
    if (this.#folders === undefined || atMs - this.#folders.atMs > FOLDERS_AGE_MS) {
      const sizes = Promise.all([bytesIn(metaPath), bytesIn(eventsPath), bytesIn(outputPath)])
      this.#folders = { atMs, bytes: sizes.then(([log, events, outputs]) => ({ log, events, outputs })) }
    }
    return await this.#folders.bytes
  }
}

async function bytesIn(path: string): Promise<number> {
  let bytes = 0
  try {
    const found = await stat(path)
    if (!found.isDirectory()) return found.size
    for await (const { name } of await opendir(path)) bytes += await bytesIn(join(path, name))
  } catch {
    // Files come and go while they are counted.
  }
  return bytes
}
