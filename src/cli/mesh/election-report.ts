import type { ElectionView, LeaderWhy } from '../../node/control.ts'
import { attached } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { table } from '../terminal/table.ts'
import { colors, print, printJson } from '../terminal/terminal.ts'
import { counted, humanMs, humanTime } from '../../base/units.ts'

/** `shoal leader --why`. It also works without a leader. */
export async function showElection(settings: Settings): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const why = await mesh.leaderWhy({ signal })
    if (settings.json) {
      printJson(why)
      return
    }
    const { members } = await mesh.status({ signal })
    print(describeElection(why, new Map(members.map(({ peerId, name }) => [peerId, name]))))
  })
}

export function describeElection({ here, leader }: LeaderWhy, names: ReadonlyMap<string, string>): string {
  const nameOf = (peer: string): string => names.get(peer) ?? peer.slice(-6)
  const view = leader ?? here
  const leads = view.role === 'leader'
  const lines: string[] = []
  const who = here.leader === undefined ? colors.red('nobody') : colors.bold(nameOf(here.leader))
  const ready = leads && !view.ready ? ', but has not committed an entry of its own yet' : ''
  lines.push(`${who} leads in term ${here.term}${ready}`)
  if (!leads && here.leader !== undefined && here.leader !== here.peerId)
    lines.push(colors.yellow(`${nameOf(here.leader)} does not answer: this is what ${here.name} knows`))
  lines.push(
    `voters: ${view.voters.map(nameOf).join(', ')}${view.votersCommitted ? '' : ' (not committed yet)'}`,
  )
  lines.push(...votes(view, nameOf))
  lines.push(
    `log of ${view.name}: committed ${view.commitIndex}, applied ${view.appliedIndex}, last ${view.lastIndex}, snapshot at ${view.snapshotIndex}`,
  )
  if (view.followers.length > 0) lines.push('', followers(view, nameOf))
  lines.push('', `what ${here.name} saw:`)
  for (const { atMs, term, leader: led, role, reason } of here.changes) {
    const whom = led === undefined ? 'nobody leads' : `${nameOf(led)} leads`
    lines.push(
      `  ${humanTime(atMs)}  term ${term}: ${whom}, ${here.name} is ${role}: ${named(reason, names)}`,
    )
  }
  return lines.join('\n')
}

/** Who voted for the leader, or what this peer did in the election. */
function votes(view: ElectionView, nameOf: (peer: string) => string): string[] {
  const { candidacy, votedFor, heardLeaderAgoMs, role, term, name } = view
  if (role === 'leader' && candidacy?.term === term) {
    const refused =
      candidacy.refused.length === 0 ? '' : `; against: ${candidacy.refused.map(nameOf).join(', ')}`
    return [
      `elected ${humanMs(candidacy.agoMs)} ago by ${candidacy.granted.map(nameOf).join(', ')}${refused}`,
    ]
  }
  const lines: string[] = []
  if (votedFor !== undefined) lines.push(`${name} voted for ${nameOf(votedFor)} in term ${term}`)
  if (candidacy !== undefined) {
    const asked = `${name} stood for election in term ${candidacy.term}, ${humanMs(candidacy.agoMs)} ago`
    lines.push(
      `${asked}: ${counted(candidacy.granted.length, 'vote')} for, ${candidacy.refused.length} against`,
    )
  }
  lines.push(
    heardLeaderAgoMs === undefined
      ? `${name} has heard no leader since it started`
      : `${name} heard a leader ${humanMs(heardLeaderAgoMs)} ago`,
  )
  return lines
}

function followers({ followers: fed, lastIndex }: ElectionView, nameOf: (peer: string) => string): string {
  const rows = fed.toSorted(
    (a, b) => Number(b.voter) - Number(a.voter) || (nameOf(a.peerId) < nameOf(b.peerId) ? -1 : 1),
  )
  return table(rows, [
    ['FOLLOWER', ({ peerId }) => nameOf(peerId)],
    ['ROLE', ({ voter }) => (voter ? 'voter' : 'learner')],
    ['STATE', ({ forgot, state }) => (forgot ? colors.red('lost its log') : state)],
    ['MATCH', ({ match }) => match],
    ['BEHIND', ({ match }) => lastIndex - match],
    ['HEARD', ({ silentMs }) => `${humanMs(silentMs)} ago`],
  ])
}

/** Replaces ids of peers in a reason by their names. */
function named(reason: string, names: ReadonlyMap<string, string>): string {
  let text = reason
  for (const [peer, name] of names) text = text.replaceAll(peer, name)
  return text
}
