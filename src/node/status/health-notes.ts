import { byName } from '../../base/units.ts'
import type { PeerStatus } from '../messages/log-messages.ts'
import { missesLeader, type MeshReport } from '../messages/report-messages.ts'
import { connectivityOf } from './connectivity.ts'
import { pairLines, someNames } from './pair-lines.ts'

type Member = PeerStatus['members'][number]

/** What an operator should know, although the mesh counts as well. The command line and the web UI share the lines. */
export function healthNotes(report: MeshReport): string[] {
  const { members, voters } = report.status
  const permanent = members.filter(({ state, temporary }) => state !== 'left' && temporary !== true)
  return [...zoneMajority(permanent, voters), ...missingZones(permanent), ...temporaryPeerNotes(report)]
}

function zoneMajority(members: readonly Member[], voters: readonly string[]): string[] {
  const zones = Map.groupBy(members, ({ zone }) => zone)
  if (zones.size < 2) return []
  for (const [zone, peers] of zones) {
    const votes = peers.filter(({ peerId }) => voters.includes(peerId)).length
    // Peers without a zone are not known to fail together.
    if (zone === undefined || 2 * votes <= voters.length) continue
    const share = voters.length === 1 ? 'the only voter' : `${votes} of the ${voters.length} voters`
    const sizes = [...zones.values()].map(({ length }) => length)
    return [`zone ${zone} has ${share}, so the mesh stops if that zone fails${remedyFor(sizes)}`]
  }
  return []
}

/** Empty if the zones suffice, and the votes only have to move, or their peers to return. */
function remedyFor(zoneSizes: readonly number[]): string {
  if (canSpreadVotes(zoneSizes)) return ''
  return canSpreadVotes([...zoneSizes, 1])
    ? ': add a peer in a new zone (with --weight 0 it stores nothing)'
    : ': add two peers in a new zone (with --weight 0 they store nothing)'
}

/** Below five peers, three voters need three zones. Five voters need zones that hold them with at most two in each. */
function canSpreadVotes(zoneSizes: readonly number[]): boolean {
  const peers = zoneSizes.reduce((sum, size) => sum + size, 0)
  if (peers < 5) return zoneSizes.length >= 3
  return zoneSizes.reduce((sum, size) => sum + Math.min(size, 2), 0) >= 5
}

/** Placement treats the missing label as a zone, so a lone peer with a zone gets a replica of every block. */
function missingZones(members: readonly Member[]): string[] {
  const names = members.flatMap(({ name, zone }) => (zone === undefined ? [name] : []))
  if (names.length === 0 || names.length === members.length) return []
  return [
    `only some peers have a zone, and those without (${someNames(names.toSorted(byName))}) count as one zone ` +
      'when replicas and votes are spread: give every permanent peer a --zone, or none',
  ]
}

/** The problems of temporary peers, which only cost tasks. One that does not answer has probably gone, as it may. */
function temporaryPeerNotes(report: MeshReport): string[] {
  const notes: string[] = []
  const note = (problem: string, has: (peer: MeshReport['peers'][number]) => boolean): void => {
    const names = report.peers.filter(peer => peer.temporary === true && has(peer)).map(({ name }) => name)
    if (names.length > 0) notes.push(`${someNames(names)} (temporary): ${problem}`)
  }
  note(
    'the disk is full or nearly so, and tasks may fail there',
    ({ vitals }) => vitals !== undefined && vitals.space !== 'ok',
  )
  note('the disk failed, and tasks may fail there', ({ vitals }) => vitals?.store.failure !== undefined)
  if (report.status.leader !== undefined)
    note('no contact with the leader', ({ vitals }) => missesLeader(vitals))
  const pairs = connectivityOf(report).pairs.filter(({ temporary }) => temporary === true)
  return [...notes, ...pairLines(pairs, 'broken'), ...pairLines(pairs, 'relayed')]
}
