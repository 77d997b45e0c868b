/** The report of a healthy mesh of three peers, and its parts, for tests of what the commands print. */
import type { PeerStatus } from '../../../src/node/index.ts'
import type { MeshReport, PeerVitals } from '../../../src/node/messages/report-messages.ts'

export type Member = PeerStatus['members'][number]

const MIB = 1024 ** 2

export function member(number: number, given: Partial<Member> = {}): Member {
  return {
    peerId: `id-${number}`,
    name: `p${number}`,
    host: `host-${number}`,
    addresses: [`/ip4/10.0.0.${number}/tcp/4001/p2p/id-${number}`],
    state: 'up',
    liveness: 'alive',
    quarantined: false,
    draining: false,
    weight: 1,
    role: 'voter',
    ...given,
  }
}

export function vitals(
  given: Partial<PeerVitals> = {},
  store: Partial<PeerVitals['store']> = {},
): PeerVitals {
  return {
    version: '1.2.3',
    pid: 7,
    upMs: 5_000,
    workers: 4,
    runningTasks: 3,
    cpuCores: 1.26,
    rssBytes: 150 * MIB,
    rssPeakBytes: 170 * MIB,
    memoryBytes: 512 * MIB,
    spilledBytes: 0,
    shuffles: { fetchedBytes: 0, wireBytes: 0 },
    kept: { partitions: 0, memoryBytes: 0, diskBytes: 0 },
    appliedIndex: 9,
    space: 'ok',
    forgot: false,
    damagedLogs: 0,
    slotsOwned: 12,
    store: {
      blocks: 2,
      usedBytes: 30 * MIB,
      freeBytes: 90 * MIB,
      corrupt: 0,
      missing: 0,
      found: 0,
      repaired: 0,
      scrubDue: 0,
      ...store,
    },
    ...given,
  }
}

export const STATUS: PeerStatus = {
  peerId: 'id-1',
  name: 'p1',
  meshId: 'm',
  pid: 1,
  version: '1.2.3',
  upMs: 5_000,
  workers: 2,
  rssBytes: MIB,
  leader: 'id-2',
  term: 4,
  role: 'follower',
  voters: ['id-1', 'id-2', 'id-10'],
  votersTarget: 3,
  appliedIndex: 9,
  space: 'ok',
  forgot: false,
  damagedLogs: [],
  members: [member(10), member(1), member(2, { role: 'leader' })],
  files: {
    files: 1,
    directories: 0,
    blocks: 2,
    sizeBytes: 10,
    storedBytes: 30,
    underReplicated: 0,
    missing: 0,
    short: 0,
    slotsMoving: 0,
    slotsOwned: 5,
  },
}

export const REPORT: MeshReport = {
  status: STATUS,
  peers: [1, 2, 10].map(number => ({ peerId: `id-${number}`, name: `p${number}`, vitals: vitals() })),
}
