import { expect, onTestFinished, test, vi } from 'vitest'
import { asPeerId, silentLogger } from '../../../../src/base/index.ts'
import type { MemberCommand, MemberRecord } from '../../../../src/gossip/index.ts'
import { MEMBER_RECONCILER } from '../../../../src/node/config.ts'
import { MemberReconciler } from '../../../../src/node/leader/member-reconciler.ts'

const record = (name: string, state: MemberRecord['state'], agoMs: number): MemberRecord => ({
  peerId: asPeerId(name),
  name,
  addresses: [],
  labels: { host: '', zone: '' },
  directoryId: name,
  weight: 1,
  draining: false,
  state,
  sinceMs: Date.now() - agoMs,
  joinedIndex: 1,
})

test('a peer that left is removed after the retention period, but one that is down stays', () => {
  const long = MEMBER_RECONCILER.leftListedMs + 1_000
  const proposed: MemberCommand[] = []
  const reconciler = new MemberReconciler({
    self: asPeerId('self'),
    records: () => [
      record('gone', 'left', long),
      record('lately', 'left', 1_000),
      record('down', 'down', long),
    ],
    member: () => undefined,
    mayProposeDown: () => false,
    probe: () => {},
    introduce: () => {},
    onChange: () => {},
    propose: command => {
      proposed.push(command)
      return Promise.resolve({ ok: true, changed: true })
    },
    log: silentLogger,
  })
  reconciler.start()
  reconciler.stop()
  expect(proposed).toEqual([{ type: 'peer-remove', peerId: 'gone' }])
})

test('missing members are not contacted while others are still rejoining, and a stable mesh is not polled', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const all = Array.from({ length: 20 }, (_, at) => record(`p${at}`, 'up', 0))
  const known = new Set<string>()
  const records = vi.fn<() => MemberRecord[]>(() => all)
  const listeners: (() => void)[] = []
  const reconciler = new MemberReconciler({
    self: asPeerId('p0'),
    records,
    member: peer =>
      known.has(peer) ? { ...record(peer, 'up', 0), state: 'alive', incarnation: 1 } : undefined,
    mayProposeDown: () => false,
    probe: () => {},
    introduce: ({ peerId }) => known.add(peerId),
    onChange: listener => listeners.push(listener),
    propose: () => Promise.resolve({ ok: true, changed: true }),
    log: silentLogger,
  })
  reconciler.start()
  for (const { peerId } of all.slice(0, 18)) {
    known.add(peerId)
    vi.advanceTimersByTime(6_000)
  }
  expect(known.size).toBe(18)
  vi.advanceTimersByTime(6_000)
  expect(known.size).toBe(20)
  records.mockClear()
  vi.advanceTimersByTime(30_000)
  expect(records).not.toHaveBeenCalled()
  for (const listener of listeners) listener()
  vi.advanceTimersByTime(MEMBER_RECONCILER.intervalMs)
  expect(records).toHaveBeenCalledOnce()
  reconciler.stop()
})

const HOUR_MS = 3_600_000

test.each([
  ['has left when it is dead', record('t', 'up', 0), true, 'dead', ['peer-leave']],
  ['stays listed for an hour', record('t', 'left', HOUR_MS - 60_000), true, 'dead', []],
  ['is then removed, although gossip knows it', record('t', 'left', HOUR_MS), true, 'dead', ['peer-remove']],
  ['may return', record('t', 'left', HOUR_MS), true, 'alive', ['peer-up']],
  ['is not marked up as the permanent member that it was', record('t', 'left', 0), false, 'alive', []],
] as const)('a temporary peer %s', (_claim, logged, temporary, state, expected) => {
  const proposed: string[] = []
  const reconciler = new MemberReconciler({
    self: asPeerId('self'),
    records: () => [{ ...logged, temporary }],
    member: () => ({ ...logged, temporary: true, state, incarnation: 1 }),
    mayProposeDown: () => true,
    probe: () => {},
    introduce: () => {},
    onChange: () => {},
    propose: ({ type }) => {
      proposed.push(type)
      return Promise.resolve({ ok: true, changed: true })
    },
    log: silentLogger,
  })
  reconciler.start()
  reconciler.stop()
  expect(proposed).toEqual(expected)
})
