import { byName, counted } from '../../base/units.ts'
import { missesLeader, type MeshReport, type PeerVitals } from '../messages/report-messages.ts'
import { connectivityOf } from './connectivity.ts'
import { pairLines, someNames } from './pair-lines.ts'

/** A one-line description of a problem, shared by the command line and the web UI. */
export interface HealthWarning {
  level: 'warn' | 'bad'
  text: string
}

/** The status of a larger mesh is summarized. */
export const LISTED_PEERS_MAX = 20

const warn = (text: string): HealthWarning => ({ level: 'warn', text })
const bad = (text: string): HealthWarning => ({ level: 'bad', text })

/** Warnings about permanent peers and the links between them, and about mixed versions. */
export function peerWarnings({ status, peers }: MeshReport): HealthWarning[] {
  const found: HealthWarning[] = []
  const alive = new Set(
    status.members.flatMap(({ peerId, liveness }) => (liveness === 'alive' ? [peerId] : [])),
  )
  for (const { name, peerId, vitals, behind } of permanentPeers(peers)) {
    if (behind !== undefined) found.push(warn(`${name}: it is behind the log by ${counted(behind, 'entry')}`))
    if (vitals !== undefined) found.push(...ofPeer(name, vitals))
    else if (alive.has(peerId)) found.push(warn(`${name} did not report its state`))
  }
  return [
    ...linkWarnings({ status, peers }),
    ...found,
    ...refusingPeers(peers),
    ...mixedVersions(peers, 'version', 'an upgrade is not finished'),
    ...mixedVersions(peers, 'duckdb', 'the peers have different versions of DuckDB, so some may run no SQL'),
  ]
}

/** The peers that hold the data and the votes. */
export function permanentPeers(peers: MeshReport['peers']): MeshReport['peers'] {
  return peers.filter(({ temporary }) => temporary !== true)
}

/** A peer refuses replicas before its log runs out of space, so its own `space` may still be `ok`. */
function refusingPeers(peers: MeshReport['peers']): HealthWarning[] {
  const full = new Set(peers.flatMap(({ vitals }) => vitals?.fullPeers ?? []))
  return peers
    .filter(({ peerId }) => full.has(peerId))
    .map(({ name }) => warn(`${name}: it refuses copies, because its disk is full`))
}

/** Slow links are omitted, because they put nothing at risk. */
function linkWarnings(report: MeshReport): HealthWarning[] {
  const pairs = connectivityOf(report).pairs.filter(({ temporary }) => temporary !== true)
  // A missing leader has its own warning.
  const cutOff = permanentPeers(report.peers).filter(
    ({ vitals }) => report.status.leader !== undefined && missesLeader(vitals),
  )
  const names = someNames(cutOff.map(({ name }) => name))
  return [
    ...(cutOff.length === 0 ? [] : [bad(`${names} cannot hear the leader`)]),
    ...pairLines(pairs, 'broken').map(bad),
    ...pairLines(pairs, 'relayed').map(warn),
  ]
}

/** Replicas that their holders found damaged, or did not find. */
export function replicaWarnings(peers: MeshReport['peers']): HealthWarning[] {
  const sum = (key: 'corrupt' | 'missing'): number =>
    peers.reduce((total, { vitals }) => total + (vitals?.store[key] ?? 0), 0)
  const corrupt = sum('corrupt')
  const lost = sum('missing')
  const found: HealthWarning[] = []
  if (corrupt > 0) found.push(bad(`${counted(corrupt, 'corrupt replica')}, being repaired`))
  if (lost > 0) found.push(warn(`${counted(lost, 'replica')} missing from disk, being re-replicated`))
  return found
}

/** Detects an incomplete rolling upgrade. */
function mixedVersions(
  peers: MeshReport['peers'],
  key: 'version' | 'duckdb',
  meaning: string,
): HealthWarning[] {
  const names = new Map<string, string[]>()
  for (const { name, vitals } of peers) {
    const version = vitals?.[key] ?? 'none'
    if (vitals !== undefined) names.set(version, [...(names.get(version) ?? []), name])
  }
  if (names.size < 2) return []
  const listed = (of: string[]): string =>
    peers.length > LISTED_PEERS_MAX ? someNames(of) : of.toSorted(byName).join(', ')
  const each = [...names].map(([version, of]) => `${listed(of)} with ${version}`)
  return [warn(`${meaning}: ${each.join('; ')}`)]
}

function ofPeer(
  name: string,
  { space, forgot, damagedLog, damagedLogs, store }: PeerVitals,
): HealthWarning[] {
  const lines: HealthWarning[] = []
  if (store.failure !== undefined)
    lines.push(bad(`${name}: its data disk failed and is no longer used: ${store.failure}`))
  if (space === 'low') lines.push(warn(`${name}: its disk is nearly full`))
  if (space === 'reserve')
    lines.push(bad(`${name}: its disk is full: it writes only metadata, from its reserve`))
  if (space === 'full') lines.push(bad(`${name}: its disk is full: it is read-only`))
  if (forgot)
    lines.push(
      bad(`${name}: it lost its log or was restored from a backup, and has no vote until it has caught up`),
    )
  if (damagedLog !== undefined) {
    const others = damagedLogs > 1 ? `, the newest of ${damagedLogs}` : ''
    lines.push(
      warn(`${name}: a damaged log is kept in meta/${damagedLog.folder} (${damagedLog.reason})${others}`),
    )
  }
  return lines
}
