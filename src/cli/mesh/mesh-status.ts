import { ShoalError } from '../../base/errors.ts'
import { amountOf, resourcesText } from '../../base/resources.ts'
import { byName, counted, humanBytes, humanMs } from '../../base/units.ts'
import {
  connectivityOf,
  healthNotes,
  permanentPeers,
  LISTED_PEERS_MAX,
  someNames,
  replicaWarnings,
  pairLines,
  peerWarnings,
  type Connectivity,
  type MeshReport,
  type PeerStatus,
  type PeerVitals,
  type HealthWarning,
  type Schedule,
} from '../../node/control.ts'
import { attached } from '../attached.ts'
import { diskTotals } from '../disks.ts'
import type { Settings } from '../settings.ts'
import { table, type Column } from '../terminal/table.ts'
import { colors, print, printJson } from '../terminal/terminal.ts'
import { loadSummary, notableMembers, overloadLines, shortened } from './status-summary.ts'
import { watch } from './watch.ts'

type MemberStatus = PeerStatus['members'][number]
type StatusReport = MeshReport & { schedules?: Schedule[] }

export interface StatusOptions {
  /** Refresh interval in seconds, or true for the default. */
  watch?: number | true
  /** Lists every peer of a large mesh. */
  all?: true
}

/**
 * `shoal status`: the attached peer's view of the mesh, and each live peer's report. It also works without a leader.
 */
export async function showStatus(options: StatusOptions, settings: Settings): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const describe = options.all === true ? describeAll : describeReport
    const read = async (): Promise<StatusReport> => {
      const report = await mesh.report({ signal })
      return settings.json ? report : { ...report, schedules: await mesh.schedules({ signal }) }
    }
    if (options.watch !== undefined)
      await watch(read, describe, options.watch, { json: settings.json, signal })
    else if (settings.json) printJson(statusJson(await read()))
    else print(describe(await read()))
  })
}

/** The status with the reports of all peers beside it. */
export function statusJson(
  report: MeshReport,
): PeerStatus & { peers: MeshReport['peers']; connectivity: Connectivity; notes?: string[] } {
  const notes = healthNotes(report)
  return {
    ...report.status,
    peers: report.peers,
    connectivity: connectivityOf(report),
    ...(notes.length > 0 && { notes }),
  }
}

/** `shoal leader`. @throws NO_QUORUM when the attached peer knows none. */
export async function showLeader(settings: Settings): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const { leader, term, members, voters } = await mesh.status({ signal })
    const member = members.find(({ peerId }) => peerId === leader)
    if (leader === undefined) {
      throw new ShoalError(
        'NO_QUORUM',
        { term, voters },
        `no peer leads (term ${term}): a majority of the ${counted(voters.length, 'voter')} must be reachable; \`shoal status\` shows who is`,
      )
    }
    const { name = leader.slice(-6), addresses = [] } = member ?? {}
    if (settings.json) printJson({ name, peerId: leader, term, addresses, voters: voters.length })
    else print(`${name} leads in term ${term} (${leader}, ${addresses.join(', ')})`)
  })
}

/** Temporary peers that have left are omitted, since an autoscaler leaves many behind. */
export function describeReport(report: StatusReport): string {
  const members = report.status.members.filter(
    ({ state, temporary }) => state !== 'left' || temporary !== true,
  )
  const describe = members.length > LISTED_PEERS_MAX ? describeLarge : describeAll
  return describe({ ...report, status: { ...report.status, members } })
}

function describeAll(report: StatusReport): string {
  return [
    ...describeLeader(report),
    '',
    memberTable(report.status, vitalsOf(report)),
    '',
    ...describeFiles(report),
    ...slowLinks(report),
    ...localProcesses(report),
    ...webUi(report),
    ...failedSchedules(report),
    ...failedStreams(report),
    ...healthWarningLines(report),
    ...noteLines(report),
    '',
    seenBy(report.status),
  ].join('\n')
}

/** Problems come first, and the length does not depend on the number of peers. */
function describeLarge(report: StatusReport): string {
  const { status } = report
  const present = status.members.filter(({ state }) => state !== 'left')
  const permanent = present.filter(({ temporary }) => temporary !== true)
  const unwell = [...Map.groupBy(permanent, health)].filter(([state]) => state !== 'up')
  const warnings = peerWarnings(report).toSorted((a, b) => a.level.localeCompare(b.level))
  const problems = [
    ...(status.leader === undefined ? [colors.red('no peer leads')] : []),
    ...replicationProblems(report),
    ...unwell.map(
      ([state, of]) => `${counted(of.length, 'peer')} ${state}: ${someNames(of.map(({ name }) => name))}`,
    ),
    ...overloadLines(report),
    ...failedSchedules(report),
    ...failedStreams(report),
    ...shortened(warnings.map(colored)),
    ...slowLinks(report),
  ]
  const members = notableMembers(report)
  return [
    ...(problems.length > 0
      ? problems
      : [colors.green(`no problems: ${counted(present.length, 'peer')} up`)]),
    ...noteLines(report),
    '',
    ...describeLeader(report),
    '',
    memberTable({ ...status, members }, vitalsOf(report)),
    colors.dim(`… and ${status.members.length - members.length} more (\`shoal status --all\` lists them)`),
    '',
    loadSummary(report),
    ...describeFiles(report),
    ...webUi(report),
    '',
    seenBy(status),
  ].join('\n')
}

function failedSchedules({ schedules = [] }: StatusReport): string[] {
  const names = schedules.flatMap(({ name, last }) => (last?.status === 'failed' ? [name] : []))
  return names.length === 0 ? [] : [colors.red(`the last run of ${someNames(names)} failed (shoal schedule)`)]
}

function failedStreams({ status }: MeshReport): string[] {
  const names = (status.failedStreams ?? []).map(({ name }) => name)
  if (names.length === 0) return []
  const streams = names.length === 1 ? 'stream' : 'streams'
  return [colors.red(`the last run of the ${streams} ${someNames(names)} failed (shoal streams)`)]
}

function webUi({ status, peers }: MeshReport): string[] {
  const page = peers.find(({ peerId }) => peerId === status.peerId)?.vitals?.http
  return page === undefined ? [] : [`web UI: ${page} (shoal open)`]
}

function seenBy({ members, name, version, upMs }: PeerStatus): string {
  return colors.dim(
    `seen by ${name}: shoal ${version}, up ${humanMs(upMs)}, ${counted(members.length, 'member')}`,
  )
}

/** The leader, and how many voter failures the quorum can still tolerate. */
export function describeLeader(report: MeshReport): string[] {
  const { status } = report
  const { members, term, voters, votersTarget } = status
  const { red, yellow, green, bold } = colors
  if (status.forming === 'no-log')
    return [
      red('no founder has the log of this mesh: it was lost before the mesh became ready'),
      'stop all founders, empty their data directories, and start them again to create a new mesh',
    ]
  const nameOf = (peer: string): string =>
    members.find(({ peerId }) => peerId === peer)?.name ?? peer.slice(-6)
  const leads =
    status.leader === undefined
      ? red(`no leader (term ${term}): files and jobs wait until a majority of the voters is reachable`)
      : `${bold(nameOf(status.leader))} leads in term ${term}`
  const isHere = (peer: string): boolean =>
    members.some(({ peerId, liveness }) => peerId === peer && liveness === 'alive')
  const { mayBeLost: spare, indispensable } = connectivityOf(report)
  const sets: string[] = []
  if (voters.length < votersTarget)
    sets.push(yellow(`${voters.length} of ${counted(votersTarget, 'voter')}, more are being added`))
  const gone = voters.filter(voter => !isHere(voter)).map(nameOf)
  if (gone.length > 0) sets.push(red(`${gone.join(', ')} ${gone.length === 1 ? 'is' : 'are'} not reachable`))
  else if (voters.length >= votersTarget) sets.push(green('ready'))
  const more = gone.length > 0 ? ' more' : ''
  if (spare > 0) sets.push(`${spare}${more} may be lost`)
  else if (indispensable.length > 0)
    sets.push(yellow(`the mesh stops if ${indispensable.join(' or ')} fails`))
  else if (spare === 0)
    sets.push(
      voters.length === 1 ? 'the mesh stops if it fails' : yellow(`the mesh stops if one${more} fails`),
    )
  else sets.push(red(`${counted(-spare, 'voter')} must come back`))
  return [
    leads,
    `${counted(voters.length, 'voter')} (${voters.map(nameOf).toSorted(byName).join(', ')}): ${sets.join('; ')}`,
  ]
}

export function slowLinks(report: MeshReport): string[] {
  const { pairs, overloaded } = connectivityOf(report)
  const lines = pairLines(pairs, 'slow')
  if (overloaded !== undefined)
    lines.push(`${someNames(overloaded)} lacked processor time recently, which slows transfers`)
  return lines
}

/** Stored data, its replication state, and disk usage. */
function describeFiles({ status, peers }: MeshReport): string[] {
  const { files, members } = status
  const { green } = colors
  const lines = [
    `files: ${files.files} in ${counted(files.blocks, 'partition')}, ${humanBytes(files.sizeBytes)}; ` +
      `${humanBytes(files.storedBytes)} with all replicas`,
  ]
  const parts = replicationProblems({ status, peers })
  if (parts.length === 0 && files.blocks === 0) parts.push('nothing is stored yet')
  else if (parts.length === 0) {
    const silent = new Set(peers.flatMap(({ peerId, vitals }) => (vitals === undefined ? [peerId] : [])))
    const isCertain = members.every(
      ({ peerId, state, liveness, temporary }) =>
        state !== 'up' || temporary === true || (liveness === 'alive' && !silent.has(peerId)),
    )
    parts.push(isCertain ? green('all there') : 'none is known to be lost, but not all peers answer')
  }
  lines.push(`replicas: ${parts.join('; ')}`)
  if (files.slotsMoving > 0) lines.push(`slots: ${files.slotsMoving} moving`)
  const stores = permanentPeers(peers).flatMap(({ vitals }) => (vitals === undefined ? [] : [vitals.store]))
  const { usedBytes: used, freeBytes: free } = diskTotals(stores)
  if (stores.length > 0)
    lines.push(
      `disks: ${humanBytes(used)} used by replicas, ${humanBytes(free)} free of ${humanBytes(used + free)}`,
    )
  return lines
}

export function replicationProblems({ status: { files }, peers }: MeshReport): string[] {
  const { red, yellow } = colors
  const parts: string[] = []
  if (files.missing > 0)
    parts.push(red(`${counted(files.missing, 'partition')} missing (shoal fs fsck / lists them)`))
  const few = files.underReplicated - files.missing
  if (few > 0) parts.push(yellow(`${counted(few, 'partition')} under-replicated, to be repaired`))
  if (files.short > 0)
    parts.push(
      yellow(`${counted(files.short, 'partition')} below the replication factor: too few live peers`),
    )
  if (files.lastCopies !== undefined && files.lastCopies > 0 && few > 0)
    parts.push(red(`${files.lastCopies} with one replica left`))
  return [...parts, ...replicaWarnings(peers).map(colored)]
}

/** Pids of the peers that listen only on loopback, and so must be on the attached peer's machine. */
function localProcesses({ status: { members }, peers }: MeshReport): string[] {
  const local = new Set(
    members
      .filter(({ addresses }) => addresses.every(address => address.startsWith('/ip4/127.')))
      .map(({ peerId }) => peerId),
  )
  const processes = peers.flatMap(({ peerId, name, vitals }) =>
    vitals !== undefined && local.has(peerId) ? [`${name} ${vitals.pid}`] : [],
  )
  return processes.length === 0 ? [] : [`processes: ${processes.toSorted(byName).join(', ')}`]
}

export function healthWarningLines(report: MeshReport): string[] {
  const lines = peerWarnings(report).map(colored)
  return lines.length === 0 ? [] : ['', ...lines]
}

export function noteLines(report: MeshReport): string[] {
  const lines = healthNotes(report).map(note => `note: ${note}`)
  return lines.length === 0 ? [] : ['', ...lines]
}

function colored({ level, text }: HealthWarning): string {
  return level === 'bad' ? colors.red(text) : colors.yellow(text)
}

type MemberRow = { member: MemberStatus; load: PeerVitals | undefined }

const LOAD_COLUMNS: Column<MemberRow>[] = [
  ['TASKS', ({ load }) => load && taskLoad(load), 'right'],
  ['CPU', ({ load }) => load && `${Math.round(load.cpuCores * 100)} %`, 'right'],
  ['MEMORY', ({ load }) => load && humanBytes(load.rssBytes), 'right'],
  ['USED', ({ load }) => load && humanBytes(load.store.usedBytes), 'right'],
  ['FREE', ({ load }) => load && humanBytes(load.store.freeBytes), 'right'],
]

/** A peer accepts more tasks than it has workers. */
function taskLoad({ runningTasks, workers }: PeerVitals): string {
  const waiting = runningTasks - workers
  return waiting > 0 ? `${workers}/${workers}, ${waiting} waiting` : `${runningTasks}/${workers}`
}

export function memberTable(
  { members, peerId }: Pick<PeerStatus, 'members' | 'peerId'>,
  vitals?: ReadonlyMap<string, PeerVitals>,
): string {
  const rows = members
    .toSorted((a, b) => byName(a.name, b.name))
    .map(member => ({ member, load: vitals?.get(member.peerId) }))
  const resources: Column<MemberRow> = ['RESOURCES', ({ member, load }) => resourcesOf(member, load)]
  return table(rows, [
    ['PEER', ({ member }) => (member.peerId === peerId ? `${member.name} *` : member.name)],
    ['ROLE', ({ member }) => roleOf(member)],
    ['STATE', ({ member }) => health(member)],
    ...(vitals === undefined ? [] : LOAD_COLUMNS),
    ...(rows.some(({ member, load }) => resourcesOf(member, load) !== '') ? [resources] : []),
    // Short enough for a terminal, and enough to attach to or to join.
    ['ADDRESS', ({ member }) => shortAddress(member.addresses[0])],
  ])
}

/** `gpu=1/2` for one of two in use, as for tasks; `gpu=2` where the use is unknown. Empty without labels. */
export function resourcesOf(member: MemberStatus, vitals: PeerVitals | undefined): string {
  if (vitals === undefined) return resourcesText(member.resources ?? {})
  const { resources = {}, resourcesInUse = {} } = vitals
  return Object.entries(resources)
    .map(([label, amount]) => `${label}=${amountOf(resourcesInUse, label)}/${amount}`)
    .join(',')
}

/** Shortens `/ip4/10.0.0.1/tcp/4001/p2p/…` to `10.0.0.1:4001`, which every address option also accepts. */
export function shortAddress(address = ''): string {
  const [, kind, host, port] = /^\/(ip4|ip6|dns[46]?)\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? []
  if (host === undefined) return address.replace(/\/p2p\/.*/, '')
  return kind === 'ip6' ? `[${host}]:${port}` : `${host}:${port}`
}

/** A member that has left has no role in the log. */
function roleOf({ role, state, temporary }: MemberStatus): string {
  if (temporary === true) return 'temporary'
  if (state === 'left') return ''
  return role === 'leader' ? colors.green(role) : role
}

export function vitalsOf({ peers }: MeshReport): Map<string, PeerVitals> {
  return new Map(peers.flatMap(({ peerId, vitals }) => (vitals === undefined ? [] : [[peerId, vitals]])))
}

/** The state of a member in the log, and what gossip sees now, where that differs. */
export function health({ state, liveness, quarantined, draining, temporary }: MemberStatus): string {
  const { dim, cyan } = colors
  // The loss of a temporary peer is no cause for alarm.
  const { yellow, red } = temporary === true ? { yellow: dim, red: dim } : colors
  if (state === 'left') return dim('left')
  if (state === 'up' && liveness === 'alive') {
    if (draining) return cyan('draining')
    return quarantined ? yellow('quarantined') : 'up'
  }
  if (liveness === 'stopped') return dim(draining ? 'stopped, draining' : 'stopped')
  const seen = state === 'up' ? liveness : `${state}${liveness === 'alive' ? ', back' : ''}`
  const shown = draining ? `${seen}, draining` : seen
  return liveness === 'suspect' || liveness === 'unknown' ? yellow(shown) : red(shown)
}
