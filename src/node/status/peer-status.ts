import { hasLabels, type Clock, type Resources, type Transport, withDeadline } from '../../base/index.ts'
import {
  livePermanentPeers,
  type FileServicePorts,
  type ReplicaCounts,
  type StoreHealth,
} from '../../dht/index.ts'
import type { MemberRecord, MembershipDriver } from '../../gossip/index.ts'
import { listJobs, peerStatus, type PeerStatus } from '../messages/log-messages.ts'
import { flushHistory } from '../jobs/flush-history.ts'
import { serveRuns, withRuns } from '../jobs/runs/run-service.ts'
import { withSmallQueries } from '../jobs/small-queries/query-recorder.ts'
import type { MeshLog } from '../log/mesh-log.ts'
import { placedPartitions } from '../messages/history-messages.ts'
import { advertisable } from '../../net/client.ts'
import { RUNS } from '../run-config.ts'
import { placementOf } from './placement-of.ts'

const CATCH_UP_MS = 500
const LEFT_TEMPORARY_MAX = 200

export interface StatusParts {
  transport: Transport
  meshLog: MeshLog
  membership: MembershipDriver
  files: Pick<
    FileServicePorts,
    'namespace' | 'slots' | 'peers' | 'isAlive' | 'isTemporary' | 'nameOf' | 'store'
  >
  /** Health of this peer's own blocks. */
  blocks(): Promise<StoreHealth>
  newMesh: { state: PeerStatus['forming']; votersMin: number }
  meshId: string
  name: string
  workers: number
  resources: Resources | undefined
  tasksBytes: number
  /** The workers' resource usage outside this process. */
  workerUsage(): { residentBytes: number; processorMs: number }
  version: string
  startedMs: number
  clock: Clock
}

/** Serves the status of this peer and of the mesh from local state, so it works without a leader. */
export function serveStatus(parts: StatusParts): void {
  parts.transport.handle(peerStatus, async () => snapshot(parts, await parts.blocks()))
  parts.transport.handle(listJobs, async () => {
    await Promise.all([flushHistory(parts.transport, parts.meshLog), catchUp(parts.meshLog)])
    const { jobs, runs, queries } = parts.meshLog.state
    const listed = jobs
      .list()
      .map(({ variablesKey: _key, shuffles: _shuffles, thrown: _thrown, ...job }) => job)
    return { jobs: withRuns(withSmallQueries(listed, queries.list()), runs.list()) }
  })
  serveRuns(parts.transport, parts.meshLog, () => catchUp(parts.meshLog))
  parts.transport.handle(placedPartitions, ({ head }) => placementOf(parts.files, head.paths))
}

/** A learner (a non-voting peer) gets the log in batches, and would otherwise miss a job that has just begun. */
async function catchUp(meshLog: MeshLog): Promise<void> {
  const { role, leader } = meshLog.log.status()
  if (role !== 'learner' || leader === undefined) return
  using signal = withDeadline('a fresh list of jobs', CATCH_UP_MS)
  await meshLog.readBarrier({ signal }).catch(() => undefined)
}

/** The replication health of all blocks, counting only live holders. */
export function replicaCounts(files: StatusParts['files']): ReplicaCounts {
  return files.namespace().replicaCounts(new Set(livePermanentPeers(files)))
}

/** The time since the last contact with a leader. Omitted if the peer lost its log, which is reported instead. */
export function leaderSilence({ meshLog, clock, startedMs }: StatusParts): { leaderSilentMs?: number } {
  if (meshLog.log.status().forgot) return {}
  return { leaderSilentMs: Math.round(meshLog.log.asOf().ageMs ?? clock.nowMs() - startedMs) }
}

export function countOwnedSlots({ meshLog: { state }, transport }: StatusParts): number {
  let slotsOwned = 0
  for (let slot = 0; slot < state.slots.slotCount; slot++) {
    if (state.slots.row(slot).owners.includes(transport.self)) slotsOwned += 1
  }
  return slotsOwned
}

/** Omits all but the latest of the temporary peers that have left. Thousands of them would not fit into a reply. */
function listed(members: readonly MemberRecord[]): MemberRecord[] {
  const departed = members.filter(({ state, temporary }) => state === 'left' && temporary === true)
  const omitted = new Set(departed.sort((a, b) => b.sinceMs - a.sinceMs).slice(LEFT_TEMPORARY_MAX))
  return members.filter(member => !omitted.has(member))
}

function snapshot(parts: StatusParts, storeHealth: StoreHealth): PeerStatus {
  const { transport, meshLog, meshId, name, workers, resources, version } = parts
  const log = meshLog.log.status()
  const { state } = meshLog
  const forming = parts.newMesh.state
  const { files, directories, blocks, sizeBytes, storedBytes } = state.namespace.usage()
  return {
    peerId: transport.self,
    name,
    meshId,
    pid: process.pid,
    version,
    upMs: parts.clock.nowMs() - parts.startedMs,
    workers,
    ...(hasLabels(resources) && { resources }),
    tasksBytes: parts.tasksBytes,
    rssBytes: process.memoryUsage.rss() + parts.workerUsage().residentBytes,
    ...(log.leader === undefined ? {} : { leader: log.leader }),
    ...leaderSilence(parts),
    term: log.term,
    role: log.role,
    voters: log.voters,
    votersTarget: Math.max(log.votersTarget, parts.newMesh.votersMin),
    ...(forming !== undefined && { forming }),
    appliedIndex: log.appliedIndex,
    space: log.space,
    forgot: log.forgot,
    damagedLogs: [...log.damages],
    members: listed(state.members.members()).map(member => memberStatus(member, parts, log)),
    files: {
      files,
      directories,
      blocks,
      sizeBytes,
      storedBytes,
      ...replicaCounts(parts.files),
      slotsMoving: state.slots.moving().length,
      slotsOwned: countOwnedSlots(parts),
    },
    store: storeHealth,
    failedStreams: state.runs.failedStreams().slice(-RUNS.failedStreamsMax),
  }
}

export function memberStatus(
  member: MemberRecord,
  { membership, transport }: StatusParts,
  log: { leader?: string | undefined; voters: string[] },
): PeerStatus['members'][number] {
  const { peerId, name, labels, addresses, state, draining, weight, temporary } = member
  const { state: found, stopped, resources } = membership.member(peerId) ?? {}
  const seen = peerId === transport.self ? 'alive' : stopped === true ? 'stopped' : found
  const role = peerId === log.leader ? 'leader' : log.voters.includes(peerId) ? 'voter' : 'learner'
  const quarantined = membership.isQuarantined(peerId)
  return {
    peerId,
    name,
    host: labels.host,
    ...(labels.zone === '' ? {} : { zone: labels.zone }),
    ...(resources !== undefined && { resources }),
    // Member records that 0.2.0 stored include loopback addresses.
    addresses: advertisable(addresses),
    state,
    liveness: seen ?? 'unknown',
    quarantined,
    draining,
    weight,
    ...(temporary === true && { temporary }),
    role,
  }
}
