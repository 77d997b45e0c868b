import type { Connectivity } from '../../api/api-types.ts'
import type { MeshSnapshot, PeerSnapshot, Presence } from './mesh-snapshot.ts'
import { capital, listed, plural, sentences, spelled } from './format.ts'

export type Level = 'ok' | 'warn' | 'bad'

export interface HealthSummary {
  level: Level
  head: string
  text: string
}

/**
 * Summarizes the most severe condition of the mesh, and its consequences.
 * @param connectivity undefined for a past time: links have no history, so no fault tolerance is claimed for it
 */
export function healthSummary(
  { peers, copies }: MeshSnapshot,
  isEmpty: boolean,
  connectivity: Connectivity | undefined,
): HealthSummary {
  const { missing, underReplicated, lastCopies, isShort, isMoving } = copies
  const leader = peers.find(({ leads }) => leads)
  const voters = peers.filter(({ votes }) => votes)
  const absent = voters.filter(({ state }) => state !== 'up').map(({ name }) => name)
  const spare = voters.length - absent.length - (Math.floor(voters.length / 2) + 1)
  const away = awayOf(peers.filter(({ temporary }) => temporary !== true))
  const margin = marginOf(spare, voters.length, absent.length, connectivity)
  if (voters.length === 0)
    return summary('warn', 'This peer is joining.', 'It does not know the members of its mesh yet.')
  if (spare < 0 && leader === undefined) {
    const some = -spare < absent.length ? `${spelled(-spare, 'of', 'of')} ` : ''
    return summary(
      'bad',
      'There is no leader.',
      `Writes and jobs wait until ${some}${listed(absent)} ${spare === -1 ? 'is' : 'are'} back.`,
      missing > 0
        ? `${capital(spelled(missing, 'partition is', 'partitions are'))} only on peers that are gone; all others can be read.`
        : 'Files can still be read.',
    )
  }
  if (leader === undefined)
    return summary(
      'warn',
      'A new leader is being elected.',
      away,
      'This takes a second or two when most voters answer.',
    )
  if (missing > 0)
    return summary(
      'bad',
      `${plural(missing, 'partition')} cannot be read.`,
      away,
      'No live peer has a replica. “shoal fs fsck /” names the files.',
    )
  if (underReplicated > 0) {
    return summary(
      'warn',
      `${plural(underReplicated, 'partition lacks', 'partitions lack')} a replica.`,
      away,
      lastCopies > 0 && `${capital(spelled(lastCopies, 'has', 'have'))} one replica left.`,
      isMoving || away === ''
        ? 'Re-replication is in progress.'
        : 'Re-replication starts after a grace period.',
      margin,
    )
  }
  if (isShort) {
    return summary(
      'warn',
      lastCopies > 0
        ? 'All data is readable, but some has only one replica.'
        : 'All data is readable, but under-replicated.',
      away,
      'More replicas need more live peers.',
      margin,
    )
  }
  if (away !== '')
    return summary(
      'warn',
      'Not all peers are up.',
      away,
      !isEmpty && 'No replica is known to be missing.',
      margin,
    )
  if (isEmpty)
    return summary(
      'ok',
      'Ready.',
      `${leader.name} leads a mesh of ${spelled(peers.length, 'peer')}. Nothing is stored yet.`,
    )
  return summary(
    'ok',
    'The mesh is healthy.',
    `Every partition has all its replicas. ${leader.name} leads.`,
    margin,
  )
}

function summary(level: Level, head: string, ...text: (string | false)[]): HealthSummary {
  return { level, head, text: sentences(...text) }
}

function awayOf(peers: readonly PeerSnapshot[]): string {
  const those = (state: Presence, one: string, many: string): string | false => {
    const names = peers.filter(peer => peer.state === state).map(({ name }) => name)
    return names.length > 0 && `${listed(names)} ${names.length === 1 ? one : many}.`
  }
  return sentences(
    those('gone', 'is gone', 'are gone'),
    those('stopped', 'is stopped', 'are stopped'),
    those('silent', 'does not answer', 'do not answer'),
  )
}

function marginOf(
  spare: number,
  voters: number,
  absent: number,
  connectivity: Connectivity | undefined,
): string {
  const more = absent > 0 ? 'more ' : ''
  if (spare <= 0) return `If ${voters === 1 ? 'the leader' : `one ${more}voter`} dies, writes and jobs wait.`
  if (connectivity === undefined) return ''
  const { pairs, mayBeLost, indispensable } = connectivity
  // The report and the history are polled separately, so they may briefly disagree on liveness.
  const losses = pairs.some(({ state }) => state !== 'slow') ? Math.min(spare, mayBeLost) : spare
  if (losses > 0) return `${capital(spelled(losses, `${more}peer`))} may fail without loss of quorum.`
  return indispensable.length > 0
    ? `Not all voters are connected directly, so writes and jobs depend on ${listed(indispensable)}.`
    : 'Not all voters are connected directly, so writes and jobs may stop if one dies.'
}
