import { stripVTControlCharacters as plain } from 'node:util'
import { describe, expect, test } from 'vitest'
import { checkOf } from '../../../src/cli/mesh/mesh-check.ts'
import { describePeers } from '../../../src/cli/mesh/mesh-report.ts'
import { describeReport, statusJson } from '../../../src/cli/mesh/mesh-status.ts'
import type { Mesh } from '../../../src/node/index.ts'
import type { MeshReport, PeerVitals } from '../../../src/node/messages/report-messages.ts'
import { meshState } from '../../../src/web/api/mesh-poller.ts'
import { member, REPORT, STATUS, vitals, type Member } from '../../support/cli/sample-report.ts'

const WELL = { state: 'well', reasons: [] }

const shown = (report: MeshReport): string => plain(describeReport(report))

/** A peer for each letter, in the zone of that name. Capitals vote, and `-` is a learner without a zone. */
function inZones(letters: string): MeshReport {
  const members = letters.split('').map((letter, at) =>
    member(at + 1, {
      ...(letter !== '-' && { zone: letter.toLowerCase() }),
      role: /[A-Z]/.test(letter) ? 'voter' : 'learner',
    }),
  )
  const voters = members.filter(({ role }) => role === 'voter').map(({ peerId }) => peerId)
  return {
    status: { ...STATUS, leader: 'id-1', members, voters, votersTarget: voters.length },
    peers: members.map(({ peerId, name }) => ({ peerId, name, vitals: vitals() })),
  }
}

/** Adds temporary peers from `p20` on. The first permanent peer has no link to them, unless they answer. */
function withTemporary(given: Partial<Member>, own?: PeerVitals, count = 1): MeshReport {
  const added = Array.from({ length: count }, (_, at) =>
    member(20 + at, { temporary: true, role: 'learner', weight: 0, zone: 'spot', ...given }),
  )
  const links =
    own === undefined ? added.map(({ peerId }) => ({ peer: peerId, state: 'broken' as const })) : []
  const asked = added.filter(({ state }) => state === 'up')
  return {
    status: { ...STATUS, members: [...STATUS.members, ...added] },
    peers: [
      ...REPORT.peers.map((peer, at) => (at === 0 ? { ...peer, vitals: vitals({ links }) } : peer)),
      ...asked.map(({ peerId, name }) => ({ peerId, name, temporary: true, ...(own && { vitals: own }) })),
    ],
  }
}

describe('notes on zones', () => {
  test.for([
    ['AAB', 'zone a has 2 of the 3 voters', ': add a peer in a new zone (with --weight 0 it stores nothing)'],
    ['Ab', 'zone a has the only voter', ': add a peer in a new zone (with --weight 0 it stores nothing)'],
    [
      'AABBBa',
      'zone b has 3 of the 5 voters',
      ': add a peer in a new zone (with --weight 0 it stores nothing)',
    ],
    [
      'AAABC',
      'zone a has 3 of the 5 voters',
      ': add a peer in a new zone (with --weight 0 it stores nothing)',
    ],
    [
      'AABa',
      'zone a has 2 of the 3 voters',
      ': add two peers in a new zone (with --weight 0 they store nothing)',
    ],
    ['AAABCb', 'zone a has 3 of the 5 voters', ''],
  ] as const)('%s: %s, and the mesh is well', ([zones, share, remedy]) => {
    const notes = [`${share}, so the mesh stops if that zone fails${remedy}`]
    expect(checkOf(inZones(zones))).toEqual({ ...WELL, notes })
  })

  test.for(['AAA', 'ABC', 'AABBCaa', 'ABCDEa'])('%s needs no note', zones => {
    expect(checkOf(inZones(zones))).toEqual(WELL)
    expect(statusJson(inZones(zones))).not.toHaveProperty('notes')
  })

  test('peers without a zone are named if others have one, unless they have left', () => {
    const report = inZones('ABC-')
    expect(checkOf(report)).toEqual({
      ...WELL,
      notes: [
        expect.stringMatching(/^only some peers have a zone, and those without \(p4\) count as one zone/),
      ],
    })
    report.status.members[3]!.state = 'left'
    expect(checkOf(report)).toEqual(WELL)
  })

  test('appear in the status of small and large meshes, the report, the JSON and the web UI', async () => {
    const note = 'zone a has 3 of the 5 voters'
    const report = inZones('AAABB')
    for (const text of [shown(report), plain(describePeers(report)), shown(inZones('AAABB'.padEnd(30, 'b')))])
      expect(text).toContain(`\nnote: ${note}`)
    expect(statusJson(report).notes).toEqual([expect.stringContaining(note)])
    const mesh = { report: async () => report } as Mesh
    expect(await meshState(mesh, new AbortController().signal)).toMatchObject({
      worries: [],
      notes: [expect.stringContaining(note)],
    })
  })
})

describe('temporary peers', () => {
  test('are marked, and add neither a zone nor capacity', () => {
    const report = withTemporary({}, vitals())
    expect(shown(report)).toMatch(/^p20 +temporary +up /m)
    expect(shown(report)).toContain(/^disks: .*$/m.exec(shown(REPORT))![0])
    expect(plain(describePeers(report))).toContain('p20: up, temporary')
    expect(plain(describePeers(report))).toContain(plain(describePeers(REPORT)))
    expect(checkOf(report)).toEqual(WELL)
  })

  test.for<Partial<Member>>([
    { liveness: 'alive' },
    { liveness: 'suspect' },
    { liveness: 'dead' },
    { liveness: 'stopped', draining: true },
    { liveness: 'alive', quarantined: true },
    { liveness: 'dead', state: 'left' },
  ])('that have vanished leave no warning: %j', given => {
    const report = withTemporary(given)
    expect(checkOf(report)).toEqual(WELL)
    expect(statusJson(report).connectivity.pairs).toEqual([])
    expect(shown(report)).toContain('replicas: all there')
    if (given.state !== 'left') expect(shown(withTemporary(given, undefined, 30))).toMatch(/^no problems/)
  })

  test('that have left are not listed, however many they are', () => {
    const report = withTemporary({ state: 'left', liveness: 'dead' }, undefined, 50)
    expect(shown(report)).toBe(shown(REPORT))
    expect(describePeers(report)).toBe(describePeers(REPORT))
  })

  test.for<[Partial<PeerVitals>, RegExp]>([
    [{ space: 'full' }, /^p20 \(temporary\): the disk is full or nearly so, and tasks may fail there$/],
    [{ store: vitals({}, { failure: 'EIO' }).store }, /^p20 \(temporary\): the disk failed/],
    [{ leaderSilentMs: 60_000 }, /^p20 \(temporary\): no contact with the leader$/],
    [{ links: [{ peer: 'id-2', state: 'broken' }] }, /p2 .*p20/],
  ])('that answer have their problems noted, and the mesh is well: %#', ([problem, note]) => {
    expect(checkOf(withTemporary({}, vitals(problem)))).toEqual({
      ...WELL,
      notes: [expect.stringMatching(note)],
    })
  })
})
