import { byName, counted, humanBytes, humanMs } from '../../base/units.ts'
import { permanentPeers, type MeshReport, type PeerStatus, type PeerVitals } from '../../node/control.ts'
import { attached } from '../attached.ts'
import {
  describeLeader,
  health,
  noteLines,
  resourcesOf,
  shortAddress,
  statusJson,
  vitalsOf,
  healthWarningLines,
} from './mesh-status.ts'
import { diskTotals } from '../disks.ts'
import type { Settings } from '../settings.ts'
import { colors, print, printJson } from '../terminal/terminal.ts'

type MemberStatus = PeerStatus['members'][number]

/** `shoal report`: the mesh, then each peer, like `hdfs dfsadmin -report`. It also works without a leader. */
export async function showReport(settings: Settings): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const report = await mesh.report({ signal })
    if (settings.json) printJson(statusJson(report))
    else print(describePeers(report))
  })
}

export function describePeers(report: MeshReport): string {
  const { status } = report
  const vitals = vitalsOf(report)
  const stores = permanentPeers(report.peers).flatMap(peer => peer.vitals?.store ?? [])
  const sum = (key: 'blocks' | 'corrupt' | 'missing'): number =>
    stores.reduce((total, store) => total + store[key], 0)
  const { usedBytes: used, freeBytes: free } = diskTotals(stores)
  const { files } = status
  const whole = facts([
    ['capacity', humanBytes(used + free)],
    ['used', `${humanBytes(used)} (${share(used, used + free)}) by ${counted(sum('blocks'), 'replica')}`],
    ['free', humanBytes(free)],
    ['files', `${files.files} in ${counted(files.blocks, 'partition')}, ${humanBytes(files.sizeBytes)}`],
    [
      'under-replicated',
      `${counted(files.underReplicated - files.missing, 'partition')}; ${files.short} more limited by too few peers`,
    ],
    ['one replica left', counted(files.lastCopies ?? 0, 'partition')],
    ['missing', counted(files.missing, 'partition')],
    ['corrupt', `${counted(sum('corrupt'), 'replica')}; ${sum('missing')} missing from disk`],
    ['slots moving', String(files.slotsMoving)],
  ])
  const present = status.members
    .filter(({ state }) => state !== 'left')
    .toSorted((a, b) => byName(a.name, b.name))
  const left = status.members
    .filter(({ state, temporary }) => state === 'left' && temporary !== true)
    .map(({ name }) => name)
  const lines = [...describeLeader(report), '', whole]
  for (const member of present) lines.push('', describePeer(member, vitals.get(member.peerId)))
  if (left.length > 0) lines.push('', colors.dim(`left: ${left.toSorted(byName).join(', ')}`))
  lines.push(...healthWarningLines(report), ...noteLines(report))
  return lines.join('\n')
}

function describePeer(member: MemberStatus, vitals: PeerVitals | undefined): string {
  const { name, role, host, zone, weight, addresses, peerId, temporary } = member
  const head = `${colors.bold(name)}: ${health(member)}, ${temporary === true ? 'temporary' : role}`
  const place = zone === undefined ? host : `${host}, zone ${zone}`
  const known: Fact[] = [
    ['host', place],
    ['address', addresses.map(shortAddress).join(', ')],
    ['id', peerId],
  ]
  const resources = resourcesOf(member, vitals)
  if (resources !== '') known.push(['resources', vitals === undefined ? resources : `${resources} in use`])
  if (vitals === undefined) return `${head}\n${facts(known)}`
  const { store, slotsOwned, runningTasks, workers, cpuCores, version, upMs, pid } = vitals
  const { usedBytes, freeBytes, blocks, corrupt, missing, found, repaired, scrubDue, scrubOldestMs } = store
  const oldest = scrubOldestMs === undefined ? '' : `; the oldest was verified ${humanMs(scrubOldestMs)} ago`
  return `${head}\n${facts([
    ...known,
    ['capacity', humanBytes(usedBytes + freeBytes)],
    [
      'used',
      `${humanBytes(usedBytes)} (${share(usedBytes, usedBytes + freeBytes)}) by ${counted(blocks, 'replica')}`,
    ],
    [
      'free',
      humanBytes(freeBytes) +
        (store.diskBytes === undefined ? '' : ` of a disk of ${humanBytes(store.diskBytes)}`),
    ],
    ['slots', `${slotsOwned}, by weight ${weight}`],
    [
      'bad replicas',
      `${corrupt} corrupt, ${missing} missing; ${found} found and ${repaired} repaired since its start`,
    ],
    ['scrub', `${scrubDue} due${oldest}`],
    ['log', `entry ${vitals.appliedIndex}${vitals.space === 'ok' ? '' : `, disk: ${vitals.space}`}`],
    [
      'load',
      `${counted(runningTasks, 'task')} on ${counted(workers, 'worker')}, ${Math.round(cpuCores * 100)} % of a core`,
    ],
    ['memory', memoryOf(vitals)],
    [
      'shuffles',
      `${humanBytes(vitals.shuffles.fetchedBytes)} fetched from other peers, ${humanBytes(vitals.shuffles.wireBytes)} on the wire`,
    ],
    ['cached', cacheOf(vitals)],
    ['spilled', `${humanBytes(vitals.spilledBytes)} to disk since its start`],
    ['process', `${pid}, shoal ${version}, up ${humanMs(upMs)}`],
  ])}`
}

function memoryOf({ rssBytes, rssPeakBytes, memoryBytes }: PeerVitals): string {
  const now = `${humanBytes(rssBytes)} with its workers; its own process at most ${humanBytes(rssPeakBytes)} so far`
  return memoryBytes === undefined ? now : `${now}; budget ${humanBytes(memoryBytes)} above idle`
}

function cacheOf({ kept: { partitions, memoryBytes, diskBytes } }: PeerVitals): string {
  const places = `${humanBytes(memoryBytes)} in memory, ${humanBytes(diskBytes)} on disk`
  return `${counted(partitions, 'partition')} of cached datasets, ${places}`
}

type Fact = [name: string, value: string]

function facts(all: readonly Fact[]): string {
  return all.map(([name, value]) => `  ${colors.dim(name.padEnd(16))} ${value}`).join('\n')
}

function share(part: number, whole: number): string {
  return whole === 0 ? '0 %' : `${((100 * part) / whole).toFixed(1)} %`
}
