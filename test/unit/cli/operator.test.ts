import { stripVTControlCharacters as plain } from 'node:util'
import { describe, expect, test, vi } from 'vitest'
import {
  add,
  describeChecked,
  describeSums,
  noSums,
  verdictOf,
  type FsckOptions,
} from '../../../src/cli/files/fsck.ts'
import {
  count,
  describeBad,
  describeVerified,
  type VerifySums,
  verifyFiles,
} from '../../../src/cli/files/verify.ts'
import { checkOf } from '../../../src/cli/mesh/mesh-check.ts'
import { describePlan } from '../../../src/cli/mesh/mesh-plan.ts'
import { describePeers } from '../../../src/cli/mesh/mesh-report.ts'
import { describeReport, memberTable, statusJson } from '../../../src/cli/mesh/mesh-status.ts'
import { asBlockId, asPeerId, ShoalError } from '../../../src/base/index.ts'
import type { CheckedBlock, CheckedFile, VerifiedBlock } from '../../../src/dht/index.ts'
import { markLagging } from '../../../src/node/client/lagging-peers.ts'
import type { PeerStatus } from '../../../src/node/index.ts'
import type { MeshReport, PeerVitals, DegradedLink } from '../../../src/node/messages/report-messages.ts'
import { member, REPORT, STATUS, vitals, type Member } from '../../support/cli/sample-report.ts'

function withFiles(files: Partial<PeerStatus['files']>): MeshReport {
  return { ...REPORT, status: { ...STATUS, files: { ...STATUS.files, ...files } } }
}

function withMembers(...members: Member[]): MeshReport {
  return { ...REPORT, status: { ...STATUS, members } }
}

function withPeer(mine: PeerVitals | undefined): MeshReport {
  const [first, ...rest] = REPORT.peers
  const { peerId, name } = first!
  return { ...REPORT, peers: [{ peerId, name, ...(mine !== undefined && { vitals: mine }) }, ...rest] }
}

const shown = (report: MeshReport): string => plain(describeReport(report))

describe('shoal status', () => {
  test('shows the leader, the tolerated voter failures, and peers in numeric order with load and disk', () => {
    const text = shown(REPORT)
    expect(text).toMatch(/^p2 leads in term 4\n3 voters \(p1, p2, p10\): ready; 1 may be lost\n/)
    expect(text.match(/^p\d+(?= )/gm)).toEqual(['p2', 'p1', 'p2', 'p10'])
    expect(text).toMatch(/^p1 \* +voter +up +3\/4 +126 % +150 MiB +30\.0 MiB +90\.0 MiB +10\.0\.0\.1:4001$/m)
    expect(text).toMatch(/^replicas: all there$/m)
    expect(text).toMatch(/^disks: 90\.0 MiB used by replicas, 270 MiB free of 360 MiB$/m)
    expect(text).not.toContain('slots:')
  })

  test('marks a stopped peer, and lists process ids only for peers on one machine', () => {
    const local = { addresses: ['/ip4/127.0.0.1/tcp/4001/p2p/id-1'] }
    const text = shown(withMembers(member(1, local), member(2, { liveness: 'stopped' }), member(10, local)))
    expect(text).toMatch(/^p2 +voter +stopped /m)
    expect(text).toMatch(/^processes: p1 7, p10 7$/m)
    expect(shown(REPORT)).not.toContain('processes:')
  })

  test('explains the effect of having no leader, and how many voters must come back', () => {
    const { leader: _, ...leaderless } = STATUS
    const members = [member(1), member(2, { liveness: 'dead' }), member(10, { liveness: 'suspect' })]
    const text = shown({ ...REPORT, status: { ...leaderless, members } })
    expect(text).toMatch(/^no leader \(term 4\): files and jobs wait/)
    expect(text).toContain('3 voters (p1, p2, p10): p2, p10 are not reachable; 1 voter must come back')
    expect(text).toMatch(/^p10 +voter +suspect /m)
  })

  test('reports when voters are still being added, and when no more voters may fail', () => {
    const growing = { ...STATUS, voters: ['id-1'], votersTarget: 3 }
    expect(shown({ ...REPORT, status: growing })).toContain(
      '1 voter (p1): 1 of 3 voters, more are being added; the mesh stops if it fails',
    )
    const text = shown(withMembers(member(1), member(2), member(10, { state: 'down', liveness: 'dead' })))
    expect(text).toContain('p10 is not reachable; the mesh stops if one more fails')
  })

  test('counts missing, under-replicated, unplaceable and corrupt data separately', () => {
    const report = withFiles({ underReplicated: 3, missing: 1, short: 4, slotsMoving: 7 })
    const text = shown({ ...report, peers: withPeer(vitals({}, { corrupt: 1, missing: 2 })).peers })
    expect(text).toContain('1 partition missing (shoal fs fsck / lists them)')
    expect(text).toContain('2 partitions under-replicated, to be repaired')
    expect(text).toContain('4 partitions below the replication factor: too few live peers')
    expect(text).toContain(
      '1 corrupt replica, being repaired; 2 replicas missing from disk, being re-replicated',
    )
    expect(text).toMatch(/^slots: 7 moving$/m)
    expect(text).not.toContain('all there')
  })

  test('does not claim full replication while peers are unresponsive', () => {
    expect(shown(withMembers(member(1), member(2), member(10, { liveness: 'suspect' })))).toContain(
      'none is known to be lost, but not all peers answer',
    )
    expect(shown(withPeer(undefined))).toContain('none is known to be lost, but not all peers answer')
  })

  test('shows the tasks beyond the workers of a peer as waiting', () => {
    const load = new Map([[member(1).peerId, vitals({ workers: 1, runningTasks: 4 })]])
    expect(plain(memberTable({ peerId: 'id-9', members: [member(1)] }, load))).toContain('1/1, 3 waiting')
  })

  test('distinguishes draining, quarantined, returned and departed peers', () => {
    const rows = plain(
      memberTable({
        peerId: 'id-9',
        members: [
          member(1, { draining: true }),
          member(2, { quarantined: true }),
          member(3, { state: 'down' }),
          member(4, { state: 'left', liveness: 'left' }),
          member(5, { draining: true, liveness: 'suspect' }),
          member(6, { state: 'down', liveness: 'dead' }),
        ],
      }),
    )
    const states = rows
      .split('\n')
      .slice(1)
      .map(row => /^p\d +(?:voter)? +(.*?) +10\./.exec(row)?.[1])
    expect(states).toEqual(['draining', 'quarantined', 'down, back', 'left', 'suspect, draining', 'down'])
  })

  test.each<[string, PeerVitals | undefined, string]>([
    ['is read-only', vitals({ space: 'full' }), 'p1: its disk is full: it is read-only'],
    ['writes only metadata', vitals({ space: 'reserve' }), 'p1: its disk is full: it writes only metadata'],
    ['is low on space', vitals({ space: 'low' }), 'p1: its disk is nearly full'],
    [
      'lost its log',
      vitals({ forgot: true }),
      'p1: it lost its log or was restored from a backup, and has no vote',
    ],
    [
      'had damaged logs',
      vitals({ damagedLogs: 2, damagedLog: { reason: 'bad CRC', folder: 'damaged-1' } }),
      'p1: a damaged log is kept in meta/damaged-1 (bad CRC), the newest of 2',
    ],
    [
      'has a failed disk',
      vitals({}, { failure: 'EIO' }),
      'p1: its data disk failed and is no longer used: EIO',
    ],
    ['does not respond', undefined, 'p1 did not report its state'],
  ])('warns about a peer that %s', (_, mine, text) => {
    expect(shown(withPeer(mine))).toContain(text)
  })
})

describe('a peer that lags', () => {
  /** p2 leads. It applies 100 more entries between polls; `follows` gives the index of p1. */
  async function checked(
    follows: (leaderAt: number) => number,
    catchUpMs: number,
  ): Promise<ReturnType<typeof checkOf>> {
    let leaderAt = 0
    const look = (): MeshReport['peers'] => {
      leaderAt += 100
      return REPORT.peers.map(peer => ({
        ...peer,
        vitals: vitals({ appliedIndex: peer.name === 'p1' ? follows(leaderAt) : leaderAt }),
      }))
    }
    const peers = await markLagging({ status: STATUS, peers: look() }, async () => look(), { catchUpMs })
    return checkOf({ status: STATUS, peers })
  }

  test('is reported when it stays behind', async () => {
    const { state, reasons } = await checked(() => 99, 100)
    expect(state).toBe('degraded')
    expect(plain(reasons.join('\n'))).toMatch(/^p1: it is behind the log by \d01 entries$/)
  })

  test('is healthy if it keeps pace with a growing log, even without the latest entry', async () => {
    expect(await checked(leaderAt => Math.max(0, leaderAt - 250), 60_000)).toEqual({
      state: 'well',
      reasons: [],
    })
  })
})

test('shoal plan pluralizes its counts', () => {
  const plan = {
    peerId: 'id-1',
    name: 'p1',
    blocks: 3,
    bytes: 9,
    copies: [],
    copyBlocks: 0,
    copyBytes: 0,
    graceMs: 0,
    copyMs: 0,
    bytesPerSecond: 1,
    lost: [],
    lostBlocks: 0,
    single: [],
    singleBlocks: 0,
  }
  expect(describePlan({ ...plan, unplaced: 3 })).toContain('3 replicas would find no peer')
  expect(describePlan({ ...plan, unplaced: 1 })).toContain('1 replica would find no peer')
})

test('shoal report details live peers, shows what is known of dead ones, and omits those that left', () => {
  const report = withMembers(
    member(1, { zone: 'east', weight: 2 }),
    member(2, { state: 'down', liveness: 'dead', role: 'learner' }),
    member(3, { state: 'left', liveness: 'left' }),
  )
  const text = plain(
    describePeers({
      ...report,
      peers: [
        {
          peerId: 'id-1',
          name: 'p1',
          vitals: vitals({}, { corrupt: 1, found: 5, repaired: 4, scrubDue: 2, scrubOldestMs: 90_000_000 }),
        },
      ],
    }),
  )
  expect(text).toMatch(/^ {2}capacity +120 MiB\n {2}used +30\.0 MiB \(25\.0 %\) by 2 replicas\n/m)
  const [, first = '', second = ''] = text.split(/^(?=p\d: )/m)
  expect(first).toMatch(/^p1: up, voter\n/)
  expect(first).toMatch(/host +host-1, zone east\n/)
  expect(first).toMatch(/slots +12, by weight 2\n/)
  expect(first).toMatch(/bad replicas +1 corrupt, 0 missing; 5 found and 4 repaired since its start\n/)
  expect(first).toMatch(/scrub +2 due; the oldest was verified 1 d 1 h ago\n/)
  expect(second).toMatch(/^p2: down, learner\n {2}host/)
  expect(second).not.toContain('capacity')
  expect(text).toMatch(/^left: p3$/m)
})

const WANTED = 3

function block(index: number, states: CheckedBlock['holders'][number]['state'][]): CheckedBlock {
  const holders = states.map((state, at) => ({ peer: asPeerId(`id-${at}`), name: `p${at + 1}`, state }))
  return { index, blockId: asBlockId(`b-${index}`), bytes: 1024, wanted: WANTED, holders }
}

function file(given: Partial<CheckedFile>): CheckedFile {
  const counts = { underReplicated: 0, missing: 0, short: 0, corrupt: 0 }
  return { path: '/f', sizeBytes: 2048, replication: WANTED, partitions: 2, ...counts, ...given }
}

describe('shoal fs fsck', () => {
  const render = (checked: CheckedFile, options: FsckOptions = {}): string =>
    plain(describeChecked(checked, options).join('\n'))

  test('names the dead peers that hold a missing partition, and omits healthy partitions', () => {
    const blocks = [block(0, ['good', 'good', 'good']), block(1, ['dead', 'dead'])]
    expect(render(file({ missing: 1, blocks }))).toBe(
      '/f: 1 partition MISSING, 2.0 KiB in 2 partitions, ×3\n' +
        '  partition 1: 0 of 3 replicas; p1, p2 are down: it comes back with any of them',
    )
  })

  test('names the peers with corrupt or missing replicas, and those with good ones on request', () => {
    const blocks = [block(0, ['corrupt', 'good', 'missing'])]
    const bad = file({ partitions: 1, underReplicated: 1, corrupt: 1, blocks })
    expect(render(bad)).toContain(
      '  partition 0: 1 of 3 replicas; corrupt at p1; missing from the disk of p3',
    )
    expect(render(bad, { locations: true })).toMatch(/; good at p2$/)
    expect(render(bad, { blocks: true })).toMatch(/; 1\.0 KiB, block b-0$/)
  })

  test('distinguishes replicas in doubt from those of peers that are known to be dead', () => {
    const checked = block(0, ['good', 'dead', 'dead'])
    checked.holders[2]!.inDoubt = true
    const bad = file({ partitions: 1, underReplicated: 1, inDoubt: 1, blocks: [checked] })
    expect(render(bad)).toBe(
      '/f: 1 partition under-replicated, 1 replica in doubt, 2.0 KiB in 1 partition, ×3\n' +
        '  partition 0: 1 of 3 replicas; p2 is down; in doubt at p3: no answer from there',
    )
    const sums = noSums()
    add(sums, bad)
    expect(plain(describeSums('/', sums, ['p3']))).toContain('\n  1 replica in doubt\n  p3 did not report')
  })

  test('lists healthy partitions when blocks are requested', () => {
    const blocks = [block(0, ['good', 'good', 'good'])]
    expect(render(file({ partitions: 1, blocks }), { blocks: true, locations: true })).toBe(
      '/f: healthy, 2.0 KiB in 1 partition, ×3\n' +
        '  partition 0: 3 of 3 replicas; good at p1, p2, p3; 1.0 KiB, block b-0',
    )
  })

  test.each([
    ['healthy', {}],
    ['degraded', { underReplicated: 1 }],
    ['degraded', { short: 1 }],
    ['degraded', { corrupt: 1 }],
    ['damaged', { underReplicated: 5, missing: 1 }],
  ] as const)('the verdict is %s for %o', (verdict, found) => {
    const sums = noSums()
    add(sums, file({}))
    add(sums, file(found))
    expect(sums).toMatchObject({ files: 2, partitions: 4, sizeBytes: 4096, ...found })
    expect(verdictOf(sums)).toBe(verdict)
    expect(plain(describeSums('/', sums, []))).toMatch(new RegExp(`^/: ${verdict.toUpperCase()}: `))
  })

  test('names the peers that did not respond', () => {
    expect(plain(describeSums('/', noSums(), ['p4']))).toContain('p4 did not report on their replicas')
  })
})

describe('shoal fs verify', () => {
  const none: VerifySums = { files: 1, partitions: 0, good: 0, corrupt: 0, missing: 0, unknown: 0, mended: 0 }
  const replica = (
    at: number,
    found: VerifiedBlock['replicas'][number]['found'],
    now: VerifiedBlock['replicas'][number]['now'],
    reason?: string,
  ): VerifiedBlock['replicas'][number] => ({
    peer: asPeerId(`id-${at}`),
    name: `p${at}`,
    found,
    now,
    ...(reason !== undefined && { reason }),
  })

  test('names each bad replica, its peer and the outcome of its repair', () => {
    const sums = { ...none }
    const replicas = [
      replica(1, 'good', 'good'),
      replica(2, 'corrupt', 'good'),
      replica(3, 'missing', 'reported'),
      replica(4, 'corrupt', 'bad'),
      replica(5, 'unknown', 'unknown', 'it is dead'),
    ]
    const bad = count(sums, '/f', { index: 3, blockId: asBlockId('b'), bytes: 10, replicas })
    expect(bad.map(each => plain(describeBad(each)))).toEqual([
      '/f, partition 3: the replica at p2 was CORRUPT; repaired from another replica',
      '/f, partition 3: the replica at p3 is MISSING from its disk; discarded: the partition will be re-replicated',
      '/f, partition 3: the replica at p4 is CORRUPT; left in place, as no good replica was available; repair will be retried',
      '/f, partition 3: the replica at p5 could not be verified: it is dead',
    ])
    expect(plain(describeVerified(sums))).toBe(
      '5 replicas of 1 file in 1 partition: 1 good, 2 corrupt, 1 missing, 1 of them repaired, 1 not verified',
    )
  })

  test('prints a single line when all replicas are good', () => {
    const sums = { ...none }
    const replicas = [replica(1, 'good', 'good'), replica(2, 'good', 'good')]
    expect(count(sums, '/f', { index: 0, blockId: asBlockId('b'), bytes: 10, replicas })).toEqual([])
    expect(plain(describeVerified(sums))).toBe('all 2 replicas are good: 1 file in 1 partition')
  })

  test('skips a file that was removed after the listing', async () => {
    const fs = {
      async *verify(path) {
        if (path === '/gone') throw new ShoalError('NOT_FOUND', { path })
        yield { index: 0, blockId: 'b', bytes: 1, replicas: [replica(1, 'good', 'good')] }
      },
    }
    using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    const files = ['/gone', '/there'].map(path => ({ path, sizeBytes: 1 }))
    expect(await verifyFiles(files, { fs, json: true, reading: {} })).toEqual({
      sums: { ...none, partitions: 1, good: 1 },
      bad: [],
    })
    expect(write).toHaveBeenCalledWith(expect.stringContaining('/gone was removed or renamed'))
  })
})

describe('shoal status --check', () => {
  test('reports the state "well" when nothing is wrong', () => {
    expect(checkOf(REPORT)).toEqual({ state: 'well', reasons: [] })
  })

  test.each<[claim: string, report: MeshReport, state: string, reason: RegExp]>([
    [
      'a dead peer',
      withMembers(
        member(10),
        member(1),
        member(2, { role: 'leader' }),
        member(3, { liveness: 'dead', state: 'down' }),
      ),
      'degraded',
      /^p3 is down$/m,
    ],
    [
      'too few replicas',
      withFiles({ underReplicated: 2 }),
      'degraded',
      /^replicas: 2 partitions under-replicated/m,
    ],
    [
      'a voter that is still to be added',
      { ...REPORT, status: { ...STATUS, voters: ['id-1', 'id-2'] } },
      'degraded',
      /2 of 3 voters, more are being added; the mesh stops if one fails$/m,
    ],
    ['a full disk', withPeer(vitals({ space: 'full' })), 'degraded', /^p1: its disk is full/m],
    [
      'a file without a live replica',
      withFiles({ underReplicated: 1, missing: 1 }),
      'critical',
      /partitions? missing/,
    ],
  ])('reports the state and reason for %s (case %#)', (_claim, report, state, reason) => {
    const check = checkOf(report)
    expect(check.state).toBe(state)
    expect(plain(check.reasons.join('\n'))).toMatch(reason)
  })

  test('reports the state "critical" without a leader', () => {
    const { leader: _gone, ...status } = STATUS
    expect(checkOf({ ...REPORT, status })).toMatchObject({ state: 'critical' })
  })
})

test('a disk that peers share counts once, in every report', () => {
  const peers = ['a', 'a', 'b', undefined].map((disk, at) => ({
    peerId: `id-${at}`,
    name: `p${at}`,
    vitals: vitals({}, disk === undefined ? {} : { disk }),
  }))
  const report = { ...REPORT, peers }
  // 30 MiB of replicas at each of four peers, and 90 MiB free on each of three disks.
  expect(shown(report)).toContain('disks: 120 MiB used by replicas, 270 MiB free of 390 MiB')
  expect(plain(describePeers(report))).toMatch(/capacity +390 MiB/)
})

test('the status of an unfinished upgrade lists the peers on each version', () => {
  expect(shown(withPeer(vitals({ version: '1.3.0' })))).toContain(
    'an upgrade is not finished: p1 with 1.3.0; p2, p10 with 1.2.3',
  )
})

describe('a partially connected mesh', () => {
  type Gap = [from: number, to: number, link?: Partial<DegradedLink>]
  const relayed = { state: 'relayed', relay: 'id-1' } as const

  /** The first five vote, and p1 leads. Each gap is reported by one of its ends. */
  function meshOf(size: number, gaps: Gap[], voters = Math.min(size, 5)): MeshReport {
    const members = Array.from({ length: size }, (_, i) => member(i + 1))
    const ids = members.slice(0, voters).map(({ peerId }) => peerId)
    const linksOf = (number: number): DegradedLink[] =>
      gaps.flatMap(([from, to, link]) =>
        from === number ? [{ peer: `id-${to}`, state: 'broken', ...link }] : [],
      )
    return {
      status: { ...STATUS, members, leader: 'id-1', voters: ids, votersTarget: voters },
      peers: members.map(({ peerId, name }, i) => ({
        peerId,
        name,
        vitals: vitals({ links: linksOf(i + 1) }),
      })),
    }
  }
  const reasonsOf = (report: MeshReport): string[] => checkOf(report).reasons.map(line => plain(line))

  test('a link is listed once, with the worse state that its two ends report', () => {
    const report = meshOf(5, [
      [1, 3, { state: 'relayed', relay: 'id-2' }],
      [3, 1],
    ])
    expect(checkOf(report).state).toBe('degraded')
    expect(reasonsOf(report)).toEqual(['p1 has no connection to p3'])
    expect(statusJson(report).connectivity).toEqual({
      pairs: [{ peers: ['p1', 'p3'], state: 'broken' }],
      mayBeLost: 2,
      indispensable: [],
    })
  })

  test('two voters behind routers depend on the third', () => {
    expect(reasonsOf(meshOf(3, [[2, 3, relayed]]))).toEqual([
      '3 voters (p1, p2, p3): ready; the mesh stops if p1 fails',
      'p2 reaches p3 only through a relay (p1)',
    ])
  })

  test('voters that have no direct majority depend on their relay', () => {
    const through = { state: 'relayed', relay: 'id-4' } as const
    expect(
      shown(
        meshOf(
          4,
          [
            [1, 2, through],
            [1, 3, through],
            [2, 3, through],
          ],
          3,
        ),
      ),
    ).toContain('ready; the mesh stops if p4 fails')
  })

  test('the number of tolerated voter failures assumes the worst case', () => {
    expect(
      shown(
        meshOf(5, [
          [3, 4],
          [3, 5],
          [4, 5],
        ]),
      ),
    ).toContain('ready; 1 may be lost')
  })

  test('broken links to a dead peer are not reported', () => {
    const report = meshOf(3, [[1, 3]])
    report.status.members[2]!.liveness = 'dead'
    expect(statusJson(report).connectivity.pairs).toEqual([])
  })

  test('a peer that cannot hear the leader is a problem, even if gossip names a leader', () => {
    expect(reasonsOf(withPeer(vitals({ leaderSilentMs: 2_500 })))).toEqual(['p1 cannot hear the leader'])
    expect(checkOf(withPeer(vitals({ leaderSilentMs: 900 }))).state).toBe('well')
  })

  test('a peer with slow links gets a note, but does not degrade the state', () => {
    const slow = { state: 'slow', bytesPerSecond: 200 * 1024 } as const
    const report = meshOf(3, [
      [1, 3, slow],
      [2, 3, slow],
    ])
    const line = 'p3 has slow links to p1, p2 (worst: 200 KiB/s)'
    expect(checkOf(report)).toEqual({ state: 'well', reasons: [], notes: [line] })
    expect(shown(report)).toContain(line)
  })

  test('with 50 peers, hundreds of relayed links are summarized in a few lines', () => {
    const behindRouters = Array.from({ length: 30 }, (_, i) => 21 + i)
    const gaps = behindRouters.flatMap(a =>
      behindRouters.flatMap((b): Gap[] => (a < b ? [[a, b, relayed]] : [])),
    )
    const reasons = reasonsOf(meshOf(50, gaps))
    expect(reasons).toHaveLength(5)
    expect(reasons[0]).toBe('p21 reaches p22, p23, p24, p25, p26, p27 and 23 more only through a relay (p1)')
    expect(reasons[4]).toBe('further relayed pairs: 325 (`shoal status --json` lists all)')
  })
})

describe('a mesh of 100 peers', () => {
  const large = (
    members: (number: number) => Partial<Member>,
    load: (number: number) => Partial<PeerVitals>,
  ): MeshReport => {
    const all = Array.from({ length: 100 }, (_, at) => member(at + 1, members(at + 1)))
    const peers = all.flatMap(({ peerId, name, liveness }, at) =>
      liveness === 'alive' ? { peerId, name, vitals: vitals(load(at + 1)) } : [],
    )
    return { status: { ...STATUS, members: all }, peers }
  }
  const usual = (): object => ({})

  test('has a short status that begins with what is wrong', () => {
    expect(plain(describeReport(large(usual, usual)))).toMatch(/^no problems: 100 peers up\n/)
    const report = large(
      number => (number > 97 ? { state: 'down', liveness: 'dead' } : {}),
      number => ({ space: number === 90 ? 'full' : 'low', slowdown: number === 50 ? 4 : 1 }),
    )
    const lines = plain(describeReport(report)).split('\n')
    expect(lines.slice(0, 3)).toEqual([
      '3 peers down: p98, p99, p100',
      'p50 lacks processor time',
      'p90: its disk is full: it is read-only',
    ])
    expect(lines).toContainEqual(expect.stringMatching(/^p99 .* down/))
    expect(lines.length).toBeLessThan(36)
    expect(statusJson(report).members).toHaveLength(100)
  })

  test('polls only the leader and the lagging peer again when one peer lags', async () => {
    const asked: string[][] = []
    const { peers } = large(usual, usual)
    const lagging = large(usual, number => ({ appliedIndex: number === 70 ? 1 : 9 }))
    const marked = await markLagging(lagging, async only => {
      asked.push(only)
      return peers.filter(({ peerId }) => only.includes(peerId))
    })
    expect(asked).toEqual([['id-2', 'id-70']])
    expect(marked).toEqual(peers)
  })
})

test('overload is reported instead of a slow link, but hides no broken one', () => {
  const links: DegradedLink[] = [
    { peer: 'id-2', state: 'slow', rttMs: 900 },
    { peer: 'id-10', state: 'broken' },
  ]
  const { notes, reasons } = checkOf(withPeer(vitals({ links, wasOverloaded: true })))
  expect(notes).toEqual(['p1 lacked processor time recently, which slows transfers'])
  expect(plain(reasons.join())).toContain('p1 has no connection to p10')
})
