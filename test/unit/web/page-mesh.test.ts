import { expect, test } from 'vitest'
import { HISTORY } from '../../../src/node/config.ts'
import type { MeshEvent } from '../../../src/node/index.ts'
import { MeshEventHistory } from '../../../src/node/status/mesh-event-history.machine.ts'
import type { Connectivity } from '../../../src/web/api/api-types.ts'
import { linksOf } from '../../../src/web/page/model/links.ts'
import { KnownServers } from '../../../src/web/page/model/known-servers.ts'
import { mergeHistory, reloadHistory, snapshotAt } from '../../../src/web/page/model/mesh-snapshot.ts'
import { eventLogOf } from '../../../src/web/page/model/event-log.ts'
import { healthSummary } from '../../../src/web/page/model/health-summary.ts'

const PEERS = ['p1', 'p2', 'p3', 'p4', 'p5']

function eventsAt(timeMs: number, { gone = '', leader = 'p1', term = 1, ...copies } = {}): MeshEvent[] {
  return [
    ...PEERS.map((name): MeshEvent => ({
      timeMs,
      type: 'peer',
      peerId: name,
      name,
      state: gone.includes(name) ? 'gone' : 'up',
    })),
    { timeMs, type: 'voters', voters: PEERS },
    { timeMs, type: 'leader', leader: leader || undefined, term },
    {
      timeMs,
      type: 'copies',
      underReplicated: 0,
      missing: 0,
      lastCopies: 0,
      isShort: false,
      isMoving: false,
      ...copies,
    },
  ]
}

test.each([
  [{}, 'The mesh is healthy.', 'Two peers may fail'],
  [{ gone: 'p5' }, 'Not all peers are up.', 'One more peer may fail'],
  [{ isShort: true }, 'All data is readable, but under-replicated.', 'more live peers'],
  [
    { gone: 'p4 p5', underReplicated: 9, lastCopies: 2 },
    '9 partitions lack a replica.',
    'p4 and p5 are gone. Two have one replica left.',
  ],
  [{ gone: 'p5', underReplicated: 9, missing: 1 }, '1 partition cannot be read.', 'p5 is gone.'],
  [{ gone: 'p1', leader: '' }, 'A new leader is being elected.', 'p1 is gone.'],
  [
    { gone: 'p1 p2 p3', leader: '', missing: 1 },
    'There is no leader.',
    'until one of p1, p2 and p3 is back. One partition is only',
  ],
])('the health summary for %j is "%s"', (state, head, text) => {
  expect(
    healthSummary(snapshotAt(eventsAt(0, state), 0), false, { pairs: [], mayBeLost: 2, indispensable: [] }),
  ).toMatchObject({
    head,
    text: expect.stringContaining(text),
  })
})

const pair = (state: 'broken' | 'relayed' | 'slow'): Connectivity['pairs'] => [{ peers: ['p2', 'p3'], state }]

test.each<[Connectivity | undefined, string]>([
  [{ pairs: pair('slow'), mayBeLost: 2, indispensable: [] }, ' Two peers may fail without loss of quorum.'],
  [{ pairs: pair('broken'), mayBeLost: 1, indispensable: [] }, ' One peer may fail without loss of quorum.'],
  [
    { pairs: pair('relayed'), mayBeLost: 0, indispensable: ['p1'] },
    ' Not all voters are connected directly, so writes and jobs depend on p1.',
  ],
  [
    { pairs: pair('broken'), mayBeLost: 0, indispensable: [] },
    ' Not all voters are connected directly, so writes and jobs may stop if one dies.',
  ],
  [undefined, ''],
])('the failure tolerance of five live voters with the links %j is shown as "%s"', (connectivity, margin) => {
  expect(healthSummary(snapshotAt(eventsAt(0), 0), false, connectivity).text).toBe(
    `Every partition has all its replicas. p1 leads.${margin}`,
  )
})

test('a link counts as direct if one end reports and neither flags it; poor links are listed worst first', () => {
  const { names, poor, between } = linksOf({
    members: [...PEERS, 'p10', 'p1'].map(name => ({ name, liveness: name === 'p10' ? 'dead' : 'alive' })),
    // p4 and p5 run 0.2.0.
    peers: PEERS.map(name => ({ name, vitals: name < 'p4' ? { links: [] } : {} })),
    connectivity: {
      pairs: [
        { peers: ['p1', 'p2'], state: 'slow', bytesPerSecond: 500, rttMs: 250 },
        { peers: ['p1', 'p3'], state: 'relayed', relay: 'p2' },
        { peers: ['p3', 'p4'], state: 'broken' },
      ],
    },
  })
  expect(names).toEqual(PEERS)
  expect(poor.map(({ text }) => text)).toEqual([
    'cut: they have no connection',
    'relayed through p2',
    'slow: 500 B/s, round trip 250 ms',
  ])
  expect(['p1', 'p2', 'p4', 'p5'].map(other => between('p3', other))).toEqual([
    'relayed',
    'direct',
    'cut',
    'direct',
  ])
  expect([between('p2', 'p1'), between('p4', 'p5')]).toEqual(['slow', 'unknown'])
})

test('the event history records only changes, and reconstructs the state at any time', () => {
  const diary = new MeshEventHistory()
  const lacking = { gone: 'p1', underReplicated: 4 }
  const states = [
    {},
    {},
    { ...lacking, leader: '' },
    { ...lacking, leader: '', term: 2 },
    { ...lacking, leader: 'p2', term: 3, isMoving: true },
    { leader: 'p2', term: 3 },
  ]
  for (const [timeMs, state] of states.entries()) diary.record(eventsAt(timeMs, state))
  expect(eventLogOf(diary.since(0)).map(({ atMs, text }) => `${atMs} ${text}`)).toEqual([
    '2 p1 is gone.',
    '2 No leader: an election begins.',
    '2 4 partitions lack a replica.',
    '4 p2 leads, in term 3.',
    '4 Re-replication is in progress.',
    '5 p1 is back.',
    '5 Every partition has all its replicas again.',
  ])
  for (const [timeMs, state] of states.entries())
    expect(snapshotAt(diary.since(0), timeMs).peers).toEqual(snapshotAt(eventsAt(0, state), 0).peers)
})

test('a flapping peer does not evict the state of other peers from the event history', () => {
  const diary = new MeshEventHistory()
  for (let timeMs = 0; timeMs < HISTORY.eventsMax + 100; timeMs++)
    diary.record(eventsAt(timeMs, { gone: timeMs % 2 === 1 ? 'p2' : '' }))
  diary.assertInvariants()
  expect(snapshotAt(diary.since(0), Infinity).peers.map(({ state }) => state)).toEqual([
    'up',
    'gone',
    'up',
    'up',
    'up',
  ])
})

test('overlapping histories merge without duplicate samples or events, in either order', () => {
  const history = (...times: number[]) => {
    const samples = times.map(timeMs => ({ timeMs, cpuCores: 0, runningTasks: 0, rssBytes: 0, usedBytes: 0 }))
    return { nowMs: times.at(-1)!, events: eventsAt(0), peers: [{ peerId: 'p1', name: 'p1', samples }] }
  }
  const [early, late] = [history(2_000, 4_000, 6_000), history(4_030, 6_030, 8_030)]
  for (const { events, peers } of [mergeHistory(early, late), mergeHistory(late, early)]) {
    expect(events).toEqual(eventsAt(0))
    expect(peers[0]!.samples.map(({ timeMs }) => Math.round(timeMs / 1_000))).toEqual([2, 4, 6, 8])
  }
})

test('nothing is known of the time before a restart, even to a page that was open then', () => {
  const before = { nowMs: 5, events: eventsAt(0), peers: [] }
  const { events } = reloadHistory(before, { nowMs: 30, events: eventsAt(20), peers: [] })
  expect(snapshotAt(events, 10).peers).toEqual([])
  expect(snapshotAt(events, 20).peers).toHaveLength(5)
})

test('a peer that left before a restart is logged once, at that time', () => {
  const spot = { type: 'peer', peerId: 't1', name: 't1', temporary: true } as const
  const events: MeshEvent[] = [
    ...eventsAt(20),
    { ...spot, timeMs: 21, state: 'silent' },
    { timeMs: 22, type: 'leader', leader: 'p2', term: 2 },
    { ...spot, timeMs: 23, state: 'left', happenedMs: 7 },
  ]
  expect(eventLogOf(events).map(({ atMs, text }) => `${atMs} ${text}`)).toEqual([
    '7 t1 has left the mesh.',
    '22 p2 leads, in term 2.',
  ])
})

test("a page remembers the servers of members that are down, and takes from its URL only those on a member's machine", () => {
  const members = PEERS.map((name, at) => ({
    name,
    state: name === 'p5' ? ('left' as const) : ('down' as const),
    host: name,
    addresses: [`/ip4/192.0.2.${at + 1}/tcp/4001`],
  }))
  const brought = { p1: 'http://192.0.2.1:4040', p2: 'http://example.com', p3: 'javascript://192.0.2.3' }
  const servers = new KnownServers(
    Object.entries(brought).map(([name, url]) => ({ name, url, isTrusted: false })),
  )
  servers.add(['p4', 'p5'].map(name => ({ name, url: `http://${name}.example` })))
  servers.add([])
  expect(servers.of(members, 'here')).toEqual([
    { name: 'p1', url: brought.p1, isTrusted: false },
    { name: 'p4', url: 'http://p4.example', isTrusted: true },
  ])
})

test('a temporary peer is marked, and its loss is no fault', () => {
  const spot = (timeMs: number, state: 'up' | 'silent' | 'left'): MeshEvent => ({
    timeMs,
    type: 'peer',
    peerId: 't1',
    name: 't1',
    state,
    temporary: true,
  })
  const events = [...eventsAt(0), spot(1, 'up'), spot(2, 'silent'), spot(3, 'left')]
  const silent = snapshotAt(events, 2)
  expect(silent.peers.filter(({ temporary }) => temporary).map(({ name }) => name)).toEqual(['t1'])
  expect(healthSummary(silent, false, undefined)).toMatchObject({ level: 'ok', head: 'The mesh is healthy.' })
  expect(eventLogOf(events).map(({ level, text }) => `${level}: ${text}`)).toEqual([
    'ok: t1 joins as a temporary peer.',
    'ok: t1 does not answer.',
    'ok: t1 has left the mesh.',
  ])
})
