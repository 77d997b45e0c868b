import { afterEach, expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/logger.ts'
import { PEER } from '../../../../src/node/config.ts'
import { DrainMonitor } from '../../../../src/node/leader/drain-monitor.ts'
import { servePlacementAdmin } from '../../../../src/node/leader/placement-admin.ts'
import { drainStatus, giveNotice } from '../../../../src/node/messages/placement-messages.ts'

afterEach(() => {
  vi.useRealTimers()
})

/** A draining peer without data, whose job never ends. It applies the `unapplied` drain entries at a read barrier. */
function drainingPeer({ hasLeader = true } = {}) {
  const record = { peerId: 'a', name: 'a', state: 'up', weight: 0, draining: true }
  const unapplied: boolean[] = []
  const readBarrier = async () => {
    for (const draining of unapplied.splice(0)) {
      record.draining = draining
      monitor.onMembers()
    }
  }
  const handlers = new Map()
  const onDrained = vi.fn()
  const ports = servePlacementAdmin({
    transport: { handle: (type, handler) => handlers.set(type, handler) },
    meshLog: {
      state: { members: { members: () => [record] } },
      log: { status: () => ({ voters: ['b'] }), leader: () => (hasLeader ? { peerId: 'b' } : undefined) },
      leader: {
        call: () => (hasLeader ? Promise.resolve({ jobs: 1, fullPeers: [] }) : new Promise(() => {})),
      },
    },
    files: { readBarrier, slots: () => ({ slotCount: 0 }), namespace: () => ({ slotsWithData: () => [] }) },
    onNotice: noticeMs => monitor.giveNotice(noticeMs),
  } as never)
  const monitor = new DrainMonitor({
    ...ports,
    self: 'a',
    readBarrier,
    onDrained,
    log: silentLogger,
  } as never)
  monitor.onMembers()
  return {
    unapplied,
    readBarrier,
    onDrained,
    ask: (type, head) => handlers.get(type)({ head, signal: new AbortController().signal }),
    [Symbol.dispose]: () => monitor[Symbol.dispose](),
  }
}

test('a notice outlasts the cancellation of an earlier drain that the peer had not applied yet', async () => {
  vi.useFakeTimers()
  using peer = drainingPeer()
  peer.unapplied.push(false, true)
  await peer.ask(giveNotice, { noticeMs: 2 * PEER.noticeMs })
  await vi.advanceTimersByTimeAsync(1.5 * PEER.noticeMs)
  expect(peer.onDrained).not.toHaveBeenCalled()
  await vi.advanceTimersByTimeAsync(PEER.noticeMs)
  expect(peer.onDrained).toHaveBeenCalledOnce()
})

test('the notice of a cancelled drain does not shorten the next one', async () => {
  vi.useFakeTimers()
  using peer = drainingPeer()
  peer.unapplied.push(false)
  await peer.readBarrier()
  await peer.ask(giveNotice, { noticeMs: 0 })
  peer.unapplied.push(true)
  await peer.readBarrier()
  await vi.advanceTimersByTimeAsync(0.5 * PEER.noticeMs)
  expect(peer.onDrained).not.toHaveBeenCalled()
})

test('the progress of a drain does not wait for a leader', { timeout: 2_000 }, async () => {
  using peer = drainingPeer({ hasLeader: false })
  expect(await peer.ask(drainStatus, { peer: 'a' })).toMatchObject({ draining: true, done: false })
})
