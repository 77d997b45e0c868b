/** The parts of `shoal status` that stand in for a list of all peers in a large mesh. */
import { isOverloaded, someNames, type MeshReport, type PeerStatus } from '../../node/control.ts'
import { colors } from '../terminal/terminal.ts'
import { counted, humanBytes } from '../../base/units.ts'

const ROWS_MAX = 10
const WARNINGS_MAX = 6

/** The leader and the attached peer, then unhealthy members, then the busiest. */
export function notableMembers({ status, peers }: MeshReport): PeerStatus['members'] {
  const cores = new Map(peers.map(({ peerId, vitals }) => [peerId, vitals?.cpuCores]))
  const rank = ({
    peerId,
    liveness,
    quarantined,
    draining,
    temporary,
  }: PeerStatus['members'][number]): number => {
    if (peerId === status.leader || peerId === status.peerId) return 0
    if (temporary === true) return 2
    return liveness !== 'alive' || quarantined || draining || cores.get(peerId) === undefined ? 1 : 2
  }
  return status.members
    .filter(({ state }) => state !== 'left')
    .sort((a, b) => rank(a) - rank(b) || (cores.get(b.peerId) ?? 0) - (cores.get(a.peerId) ?? 0))
    .slice(0, ROWS_MAX)
}

/** The totals of the peers that answered. */
export function loadSummary({ peers }: MeshReport): string {
  const all = peers.flatMap(({ vitals }) => vitals ?? [])
  const sum = (key: 'runningTasks' | 'workers' | 'cpuCores' | 'rssBytes'): number =>
    all.reduce((total, vitals) => total + vitals[key], 0)
  return (
    `load: ${counted(sum('runningTasks'), 'task')} on ${counted(sum('workers'), 'worker')} of ${counted(all.length, 'peer')}, ` +
    `${sum('cpuCores').toFixed(1)} cores, ${humanBytes(sum('rssBytes'))} of memory`
  )
}

export function overloadLines({ peers }: MeshReport): string[] {
  const names = peers.flatMap(({ name, vitals }) => (isOverloaded(vitals) ? [name] : []))
  if (names.length === 0) return []
  return [colors.yellow(`${someNames(names)} ${names.length === 1 ? 'lacks' : 'lack'} processor time`)]
}

/** The first warnings, and the number of the others. */
export function shortened(warnings: string[]): string[] {
  const more = warnings.length - WARNINGS_MAX
  if (more <= 1) return warnings
  return [
    ...warnings.slice(0, WARNINGS_MAX),
    `… and ${more} more warnings (\`shoal status --check\` lists them)`,
  ]
}
