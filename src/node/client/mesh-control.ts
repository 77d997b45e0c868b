import { asPeerId, ShoalError, type AbortOptions, type MessageType } from '../../base/index.ts'
import { asOfSchema, type AsOf } from '../../dht/client.ts'
import {
  cancelJob,
  groupJobs,
  isQueryId,
  listCached,
  useCallerStacks,
  type CachedDataset,
  type JobEvent,
} from '../../rdd/watch.ts'
import { chaosCut, chaosFill } from '../messages/fault-injector.ts'
import { FileSystem } from '../files/file-system.ts'
import {
  followJobEvents,
  jobHistory,
  type JobEventsOptions,
  type JobHistory,
} from '../jobs/events/event-reader.ts'
import {
  leaderWhy,
  listJobs,
  peerStatus,
  type JobListing,
  type LeaderWhy,
  type PeerStatus,
} from '../messages/log-messages.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { placedPartitions, type MeshHistory, type Placement } from '../messages/history-messages.ts'
import { meshHistory, type HistoryOptions } from './mesh-history.ts'
import type { LeaderWaitOptions } from './leader-retry.ts'
import { markLagging } from './lagging-peers.ts'
import { withFailover } from '../access/failover.ts'
import {
  drainPeer,
  drainStatus,
  forgetPeer,
  planIfPeerDies,
  weighPeer,
  type FailureImpact,
  type DrainProgress,
} from '../messages/placement-messages.ts'
import { meshVitals, type MeshReport, type ReportedPeer } from '../messages/report-messages.ts'
import { isRunId, newRunId } from '../run-identity.ts'
import { readRunOutput, type RunOutput, type RunOutputOptions } from '../jobs/runs/run-output.ts'
import { changeRuns, listSchedules, unknownSchedule, type Schedule } from '../messages/run-messages.ts'
import { RUN_LIMITS } from '../run-config.ts'
import { connectivityOf, type Connectivity } from '../status/connectivity.ts'

/** The timeout of admin requests. It exceeds the time that the peer waits for a leader. */
const CONTROL_TIMEOUT_MS = 30_000

export interface ControlOptions extends LeaderWaitOptions {
  /** Called with the possible staleness of each reply to a read with `consistency: 'stale'`. */
  onStale?: (asOf: AsOf) => void
}

/** The file system and the admin operations on peers and jobs. It does not load the RDD code. */
export class MeshControl implements AsyncDisposable {
  readonly fs: FileSystem
  readonly #access: MeshAccess
  readonly #onClose: (() => Promise<void>) | undefined

  /** @param access Wrap it in `withLeaderRetry` if calls should wait for a leader. */
  constructor(
    access: MeshAccess,
    { onStale, onClose }: Pick<ControlOptions, 'onStale'> & { onClose?: () => Promise<void> } = {},
  ) {
    this.#access = access
    this.#onClose = onClose
    this.fs = new FileSystem(
      {
        call: async (type, head, callOptions = {}) => {
          const reply = await access.callAttached(type, head, callOptions)
          if (onStale !== undefined) reportStaleness(reply.head, onStale)
          return reply
        },
      },
      { writer: access.writer },
    )
  }

  /** The status of the attached peer, and of the mesh as that peer sees it. */
  async status(options: AbortOptions = {}): Promise<PeerStatus> {
    return await this.#ask(peerStatus, {}, options)
  }

  /** The status, each live peer's load, memory, disk, log and blocks, and connectivity. Waits 3 s for lagging peers. */
  async report(options: AbortOptions = {}): Promise<MeshReport & { connectivity: Connectivity }> {
    const [status, peers] = await Promise.all([this.status(options), this.#vitals(options)])
    const report = {
      status,
      peers: await markLagging({ status, peers }, only => this.#vitals(options, only), options),
    }
    return { ...report, connectivity: connectivityOf(report) }
  }

  async #vitals(options: AbortOptions, only?: string[]): Promise<ReportedPeer[]> {
    const all: ReportedPeer[] = []
    for (;;) {
      const request = { startAt: all.length, ...(only !== undefined && { only }) }
      const { peers, more } = await this.#ask(meshVitals, request, options)
      all.push(...peers)
      if (!more || peers.length === 0) return all
    }
  }

  /**
   * Ten minutes of each live peer's samples, and the mesh events that the attached peer saw. Works without a leader.
   */
  async history(options: HistoryOptions = {}): Promise<MeshHistory> {
    return await withFailover(() => meshHistory(this.#access, options), options)
  }

  /** Slots and holders of the first 800 partitions below some paths, as the attached peer knows them. Works without a leader. */
  async placement(paths: readonly string[] = ['/'], options: AbortOptions = {}): Promise<Placement> {
    return await this.#ask(placedPartitions, { paths: [...paths] }, options)
  }

  /** The status as another peer sees it. */
  async statusOf(peer: string, options: AbortOptions = {}): Promise<PeerStatus> {
    return (await this.#access.callPeer(asPeerId(peer), peerStatus, {}, options)).head
  }

  /**
   * Injects a fault: the attached peer refuses connections with these peers for `forMs`.
   * @throws UNKNOWN_MESSAGE unless it was started with `allowChaos`
   */
  async cutOff(from: readonly string[], forMs: number, options: AbortOptions = {}): Promise<void> {
    await this.#access.callAttached(chaosCut, { peers: [...from], forMs }, options)
  }

  /**
   * Injects a fault: the attached peer treats its disk as full for `forMs`.
   * @throws UNKNOWN_MESSAGE unless it was started with `allowChaos`
   */
  async fillDisk(forMs: number, options: AbortOptions = {}): Promise<void> {
    await this.#access.callAttached(chaosFill, { forMs }, options)
  }

  /** The election state of the attached peer, and of the leader if it answers. Works without a leader. */
  async leaderWhy(options: AbortOptions = {}): Promise<LeaderWhy> {
    return await this.#ask(leaderWhy, {}, options)
  }

  /**
   * Decommissions a member (name or id): its data and vote move to others, then it leaves and stops. Returns at once;
   * see `drainStatus`. A dead member is forgotten instead. With `forGood` it cannot rejoin until the drain is
   * cancelled.
   * @throws DRAIN_REFUSED when too few peers are left, CONFIG_INVALID when there is no such member
   */
  async drain(
    peer: string,
    options: AbortOptions & { cancel?: boolean; degraded?: boolean; forGood?: boolean } = {},
  ): Promise<DrainProgress> {
    const { cancel, degraded, forGood, ...rest } = options
    return await this.#ask(drainPeer, { peer, cancel, degraded, forGood }, rest)
  }

  /**
   * Removes a dead member (name or id), so that others take over its share at once. It rejoins if it returns.
   * @throws DRAIN_REFUSED if it is alive, or holds the last replica of a block
   */
  async forget(peer: string, options: AbortOptions = {}): Promise<void> {
    await this.#ask(forgetPeer, { peer }, options)
  }

  /** The progress of a member's drain. */
  async drainStatus(peer: string, options: AbortOptions = {}): Promise<DrainProgress> {
    return await this.#ask(drainStatus, { peer }, options)
  }

  /** Changes a member's share of the data while it runs; 0 takes none. */
  async weigh(peer: string, weight: number, options: AbortOptions = {}): Promise<void> {
    await this.#ask(weighPeer, { peer, weight }, options)
  }

  /** A dry run of a member's failure: what would be re-replicated, and which files would be at risk. */
  async planIfPeerDies(peer: string, options: AbortOptions = {}): Promise<FailureImpact> {
    return await this.#ask(planIfPeerDies, { peer }, options)
  }

  /** Jobs and runs of submitted programs that the mesh remembers, oldest first. */
  async jobs(options: AbortOptions = {}): Promise<JobListing[]> {
    return (await this.#ask(listJobs, {}, options)).jobs
  }

  /** Cancels a running job, query or run of any client. @throws JOB_UNKNOWN if it is not running */
  async cancelJob(jobId: string, reason = 'asked to', options: AbortOptions = {}): Promise<void> {
    if (isRunId(jobId)) {
      await this.#ask(
        changeRuns,
        { type: 'cancel', jobId, reason: reason.slice(0, RUN_LIMITS.reasonMax) },
        options,
      )
      return
    }
    if (isQueryId(jobId)) {
      const entry = groupJobs(await this.jobs(options), Date.now()).find(each => each.jobId === jobId)
      if (entry?.status !== 'running')
        throw new ShoalError('JOB_UNKNOWN', { job: jobId }, `no query ${jobId} is running`)
    }
    await this.#access.callLeader(cancelJob, { jobId, reason }, options)
  }

  /**
   * What the attempts of a run have printed: so far, or with `follow` until the run ends.
   * @throws JOB_UNKNOWN
   */
  runOutput(runId: string, options: RunOutputOptions = {}): AsyncIterable<RunOutput> {
    const hasEnded = async (): Promise<boolean> => {
      const run = (await this.jobs(options)).find(job => job.jobId === runId && job.submitted !== undefined)
      if (run !== undefined) return run.status !== 'running'
      throw new ShoalError('JOB_UNKNOWN', { job: runId }, `the mesh does not remember a run ${runId}`)
    }
    return readRunOutput(runId, { files: this.fs, hasEnded }, options)
  }

  /** The schedules of submitted programs, sorted by name. Works without a leader. */
  async schedules(options: AbortOptions = {}): Promise<Schedule[]> {
    return (await this.#ask(listSchedules, {}, options)).schedules
  }

  /**
   * Pauses, resumes or removes a schedule. A run that has started goes on, and due times during a pause are not made up.
   * @throws NOT_FOUND
   */
  async changeSchedule(
    name: string,
    change: 'pause' | 'resume' | 'remove',
    options: AbortOptions = {},
  ): Promise<void> {
    await this.#requireSchedule(name, options)
    await this.#ask(changeRuns, { type: change, name }, options)
  }

  /** Starts a run of a schedule now, even if it is paused. @returns the id of the run @throws NOT_FOUND, ALREADY_EXISTS while it has a run */
  async triggerSchedule(name: string, options: AbortOptions = {}): Promise<string> {
    await this.#requireSchedule(name, options)
    const jobId = newRunId()
    await this.#ask(changeRuns, { type: 'trigger', name, jobId }, options)
    return jobId
  }

  async #requireSchedule(name: string, options: AbortOptions): Promise<void> {
    if (!(await this.schedules(options)).some(schedule => schedule.name === name)) throw unknownSchedule(name)
  }

  /** The 100 largest cached datasets of all programs, with their sizes and peers, as the leader knows them. */
  async cachedDatasets(options: AbortOptions = {}): Promise<CachedDataset[]> {
    return (await this.#access.callLeader(listCached, {}, options)).kept
  }

  /**
   * The events of a job, in order, each once: those so far, or with `follow` all until it ends. The job may run, or
   * be one that the mesh remembers. docs/job-events.md lists the events.
   * @throws JOB_UNKNOWN
   */
  jobEvents(jobId: string, options: JobEventsOptions = {}): AsyncIterable<JobEvent> {
    return followJobEvents(this.#access, jobId, options)
  }

  /** All known events of a job, and the peers that may have more and do not answer. @throws JOB_UNKNOWN */
  async jobHistory(jobId: string, options: AbortOptions = {}): Promise<JobHistory> {
    return await jobHistory(this.#access, jobId, options)
  }

  /** Sends an idempotent request that any peer can serve. */
  async #ask<Request, Head>(
    type: MessageType<Request, Head>,
    head: Request,
    options: AbortOptions,
  ): Promise<Head> {
    const call = { ...options, timeoutMs: CONTROL_TIMEOUT_MS }
    return await withFailover(async () => (await this.#access.callAttached(type, head, call)).head, options)
  }

  async close(): Promise<void> {
    await this.#onClose?.()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

/** The public members of `MeshControl`, for classes that delegate to it. */
export type MeshOperations = Pick<MeshControl, keyof MeshControl>

function reportStaleness(reply: unknown, onStale: (asOf: AsOf) => void): void {
  if (typeof reply !== 'object' || reply === null || !('asOf' in reply)) return
  const asOf = asOfSchema.safeParse(reply.asOf)
  if (asOf.success) onStale(asOf.data)
}

useCallerStacks(MeshControl.prototype)
