import {
  asBlockId,
  asPeerId,
  collect,
  fromWire,
  hasCode,
  systemClock,
  toWire,
  withProgress,
  type Logger,
  type PeerId,
  type Transport,
} from '../../base/index.ts'
import { spanOf, type FileService, type RepairDriver } from '../../dht/index.ts'
import type { MembershipDriver } from '../../gossip/index.ts'
import { JOBS, type JobsResult } from '../../rdd/index.ts'
import type { EventLog } from '../jobs/events/event-log.ts'
import { EventReplicator } from '../jobs/events/event-replicas.ts'
import type { DetachedPorts } from '../jobs/detached/detached-ports.ts'
import type { DeferredReplies } from '../jobs/leader/deferred-replies.ts'
import { JobLeader, type JobLeaderPorts } from '../jobs/leader/job-leader.ts'
import type { JobService } from '../jobs/leader/job-service.ts'
import { MemberReconciler } from './member-reconciler.ts'
import type { MembersView } from '../status/members-view.ts'
import { REPORT } from '../config.ts'
import type { MeshLog } from '../log/mesh-log.ts'
import { MESH_VERSION } from '../log/mesh-version.machine.ts'
import { checkCommitSparesTables } from '../log/output-commits.ts'
import { meshVersion } from '../messages/log-messages.ts'
import { drainDelays } from '../messages/placement-messages.ts'
import { vitals } from '../messages/report-messages.ts'
import { VersionMonitor, type KnownVersion } from './version-monitor.ts'
import { newRunId } from '../run-identity.ts'
import type { Deliver } from '../access/mesh-access.ts'

export interface LeaderRoleParts {
  transport: Transport
  meshLog: MeshLog
  membership: MembershipDriver
  repair: RepairDriver
  jobs: JobService
  files: FileService
  deliver: Deliver
  answers: DeferredReplies
  /** Stores the events of the jobs that this peer leads. */
  events: EventLog
  members: MembersView
  log: Logger
}

/**
 * Starts and stops the services that only the leader runs: membership changes, version upgrades, repair and jobs.
 * `Peer` calls `lead` once it has applied the first entry of its term, and `resign` when it loses leadership. Each term
 * gets a new `JobLeader`, so no scheduling state survives an election.
 */
export class LeaderRole {
  readonly #parts: LeaderRoleParts
  readonly #reconciler: MemberReconciler
  readonly #versions: VersionMonitor

  constructor(parts: LeaderRoleParts) {
    const { meshLog, membership } = parts
    this.#parts = parts
    this.#reconciler = new MemberReconciler({
      self: parts.transport.self,
      records: () => meshLog.state.members.members(),
      member: peer => membership.member(peer),
      mayProposeDown: peer => membership.mayProposeDown(peer),
      probe: peer => membership.probe(peer),
      introduce: record => membership.introduce(record.peerId, record),
      propose: command => meshLog.proposeMember(command),
      onChange: listener => {
        membership.onChange(listener)
        meshLog.onApplied(({ part }) => {
          if (part === 'gossip') listener()
        })
      },
      log: parts.log.child({ part: 'members' }),
    })
    this.#versions = new VersionMonitor({
      newest: MESH_VERSION,
      current: () => meshLog.state.version.logged,
      known: () => this.#knownVersions(),
      propose: command => meshLog.proposeVersion(command),
      log: parts.log.child({ part: 'version' }),
    })
    // A peer that has just lost the lead may answer too: the log has the last word on the version.
    parts.transport.handle(meshVersion, () => this.#versions.status())
    parts.transport.handle(drainDelays, ({ head }) => ({
      jobs: parts.jobs.jobsOn(asPeerId(head.peer)),
      fullPeers: parts.repair.fullPeers().map(peer => meshLog.state.members.member(peer)?.name ?? peer),
    }))
    membership.onChange(() => {
      parts.jobs.leading?.executors.checkDrains()
      parts.jobs.leading?.wake()
    })
    meshLog.onApplied(({ part }) => {
      parts.jobs.leading?.wake()
      if (part === 'gossip') parts.jobs.leading?.executors.checkDrains()
      // The mesh version may have risen, and an outdated executor must get no more tasks.
      if (part === 'mesh') void parts.jobs.leading?.executors.refresh()
    })
  }

  lead(term: number): void {
    const { transport, meshLog, repair, jobs, files, deliver, answers, log } = this.#parts
    // The end of an earlier term may not have been noticed.
    this.resign()
    log.info({ term }, 'this peer leads')
    this.#reconciler.start()
    this.#versions.start()
    repair.start(this.#parts.members.placed(), term)
    jobs.lead(
      new JobLeader({
        transport,
        term,
        holdersOf: blockId => this.#holdersOf(blockId),
        livePeers: () => this.#parts.members.executors(),
        expectedPeers: () => this.#parts.members.expected(),
        meshVersion: () => meshLog.state.version.number,
        former: this.#former(term),
        record: command => meshLog.proposeJob(command),
        listedAsRunning: () =>
          meshLog.state.jobs
            .list()
            .flatMap(({ jobId, status, detached }) =>
              status === 'running' && detached === undefined ? [jobId] : [],
            ),
        detached: {
          ...detachedPorts(meshLog, files, log.child({ part: 'detached' })),
          runs: runPorts(this.#parts, this.#versions),
        },
        deliver,
        answers,
        events: this.#replicatedEvents(term),
        clock: systemClock,
        log: log.child({ part: 'jobs' }),
      }),
    )
  }

  resign(): void {
    this.#reconciler.stop()
    this.#versions.stop()
    this.#parts.repair.stop()
    this.#parts.jobs.lead(undefined)
  }

  #replicatedEvents(term: number): JobLeaderPorts['events'] {
    const { transport, meshLog, members, events, log } = this.#parts
    // Voters first: readers ask them first, and one of them leads next.
    const candidates = (): PeerId[] => {
      const { voters } = meshLog.log.status()
      const others = members.live().filter(peer => peer !== transport.self && !members.isTemporary(peer))
      return others.sort().sort((a, b) => Number(voters.includes(b)) - Number(voters.includes(a)))
    }
    const replicator = new EventReplicator({
      transport,
      term,
      candidates,
      log: log.child({ part: 'events' }),
    })
    return {
      append: traced => {
        events.append(traced)
        replicator.append(traced)
      },
      useOwnFile: jobId => events.useOwnFile(jobId),
      releaseJobs: () => {
        events.releaseJobs()
        void replicator.flush()
      },
    }
  }

  #former(term: number): JobLeaderPorts['former'] {
    const { changes, heardLeaderMs, nowMs } = this.#parts.meshLog.log.electionHistory()
    const peer = changes.findLast(change => change.term < term && change.leader !== undefined)?.leader
    if (peer === undefined || peer === this.#parts.transport.self || heardLeaderMs === undefined)
      return undefined
    return { peer, heardMs: Math.round(Date.now() - (nowMs - heardLeaderMs)) }
  }

  async #knownVersions(): Promise<KnownVersion[]> {
    const { transport, meshLog } = this.#parts
    // A peer that has just started may not have applied the entries that name all members.
    await meshLog.readBarrier()
    const present = meshLog.state.members.members().filter(({ state }) => state !== 'left')
    return await Promise.all(
      present.map(async ({ peerId, name, state }) => {
        if (peerId === transport.self) return { name, version: MESH_VERSION }
        if (state !== 'up') return { name, version: undefined, isDown: true }
        try {
          const { head } = await transport.call(peerId, vitals, {}, { timeoutMs: REPORT.peerTimeoutMs })
          return { name, version: head.meshVersion }
        } catch {
          return { name, version: undefined }
        }
      }),
    )
  }

  /** The live holders of a committed block, in order of preference for tasks. */
  #holdersOf(blockId: string): string[] {
    const { namespace } = this.#parts.meshLog.state
    const span = spanOf(asBlockId(blockId))
    const block = span
      ? namespace.blockAt(span.fileId, span.middle)?.block
      : namespace.blockOf(asBlockId(blockId))
    return (block?.holders ?? []).filter(peer => this.#parts.members.isAlive(peer))
  }
}

/** Connects the driver of detached jobs with the log and the files of this peer. */
function detachedPorts(meshLog: MeshLog, files: FileService, log: Logger): DetachedPorts {
  const { state } = meshLog
  return {
    jobs: () => state.jobs.list(),
    exists: path => state.namespace.exists(path),
    list: path => (state.namespace.exists(path) ? state.namespace.list(path) : undefined),
    read: async (path, { signal, onProgress }) => {
      const { body } = await files.open(path, { signal })
      return await collect(withProgress(body, onProgress), JOBS.planBytesMax)
    },
    record: async (command, options) => (await meshLog.proposeJob(command, options)) as JobsResult,
    commitOutput: async ({ merge, gathered, overwrite, ...output }, options) => {
      try {
        if (merge !== undefined)
          await checkCommitSparesTables(meshLog, { ...output, ...gathered, merge }, options)
      } catch (error) {
        if (hasCode(error, 'PLAN_INVALID')) return toWire(error)
        throw error
      }
      // Only jobs that 0.4.0 or older stored lack `merge`. Their directory of parts is renamed.
      const result = await meshLog.proposeDht(
        merge === undefined
          ? { type: 'commit-output', ...output, parts: [], gathered, overwrite }
          : { type: 'merge-output', ...output, directory: gathered.directory, parts: gathered.files, merge },
        options,
      )
      return result.ok ? undefined : result.error
    },
    readBarrier: options => meshLog.readBarrier(options),
    mkdir: async (path, options) => {
      const result = await meshLog.proposeDht({ type: 'mkdir', path, parents: true }, options)
      if (!result.ok) throw fromWire(result.error)
    },
    remove: async (path, options) => {
      const result = await meshLog.proposeDht({ type: 'rm', path, recursive: true }, options)
      if (!result.ok)
        log.debug({ path, error: toWire(result.error) }, 'could not remove a directory of a detached job')
    },
    epochMs: () => Date.now(),
    log,
  }
}

/** Connects the driver of detached jobs with the runs and schedules in the log. */
function runPorts(parts: LeaderRoleParts, versions: VersionMonitor): NonNullable<DetachedPorts['runs']> {
  const { meshLog, members, membership, transport } = parts
  const { state } = meshLog
  const recordOf = (peer: string) => state.members.member(asPeerId(peer))
  // The leader has enough to do, and its loss should not also restart programs.
  const leaderLast = (a: PeerId, b: PeerId): number =>
    Number(a === transport.self) - Number(b === transport.self)
  return {
    view: () => ({
      nowMs: Date.now(),
      runs: state.runs.list(),
      schedules: state.runs.schedules(),
      jobs: state.jobs.list().flatMap(({ jobId, status }) => (status === 'running' ? [jobId] : [])),
      candidates: () =>
        members
          .executors()
          .filter(peer => state.members.member(peer)?.draining !== true)
          .sort(leaderLast),
      isUp: peer => recordOf(peer)?.state === 'up',
      hasStopped: peer =>
        membership.member(asPeerId(peer))?.stopped === true || recordOf(peer)?.state === 'left',
      isTemporary: peer => members.isTemporary(asPeerId(peer)),
      isOutdated: peer =>
        state.version.number < MESH_VERSION &&
        versions.status().outdated.includes(recordOf(peer)?.name ?? ''),
      newRunId,
    }),
    propose: (command, options) => meshLog.proposeRuns(command, options),
  }
}
