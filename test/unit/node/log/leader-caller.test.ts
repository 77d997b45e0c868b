import { expect, test } from 'vitest'
import { z } from 'zod'
import { message, seededRandom, ShoalError, systemClock, type PeerId } from '../../../../src/base/index.ts'
import { LeaderCaller } from '../../../../src/node/log/leader-caller.ts'
import { MemoryNetwork, type MemoryTransport } from '../../../support/net/memory-transport.ts'

const ask = message({
  name: 'test.ask',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ by: z.string() }),
})

function mesh(leader: () => PeerId | undefined, listeners = new Set<() => void>()) {
  const network = new MemoryNetwork()
  const [self, other, third] = ['a', 'b', 'c'].map(name => network.join(name)) as [
    MemoryTransport,
    MemoryTransport,
    MemoryTransport,
  ]
  const caller = new LeaderCaller({
    transport: self,
    clock: systemClock,
    random: seededRandom(1),
    view: {
      leader,
      // Like the log, it also calls the listener at once.
      onLeader: listener => {
        listeners.add(listener)
        listener()
        return () => listeners.delete(listener)
      },
      others: () => [other.self, third.self],
      quorum: () => ({ term: 7, voters: ['a', 'b', 'c'] }),
    },
  })
  return { network, caller, other, third }
}

const notLeader = (leader?: PeerId): never => {
  throw new ShoalError('NOT_LEADER', leader === undefined ? { term: 7 } : { term: 7, leader })
}

test('a call fails with NO_QUORUM, the term and the voters if every peer replies NOT_LEADER', async () => {
  const { caller, other, third } = mesh(() => undefined)
  other.handle(ask, () => notLeader())
  third.handle(ask, () => notLeader())
  await expect(caller.call(ask, {}, { waitMs: 150 })).rejects.toMatchObject({
    code: 'NO_QUORUM',
    details: { term: 7, voters: ['a', 'b', 'c'] },
  })
})

test('a call fails with NO_QUORUM, not UNREACHABLE, if the leader died and has no successor', async () => {
  const { caller, network, other } = mesh(() => other.self)
  network.kill('b')
  await expect(caller.call(ask, {}, { waitMs: 150 })).rejects.toMatchObject({ code: 'NO_QUORUM' })
})

test('a call fails with CONNECTION_LOST, not NO_QUORUM, if the leader may have received it', async () => {
  const { caller, network, other } = mesh(() => other.self)
  other.handle(ask, () => {
    setImmediate(() => network.kill('b'))
    return new Promise(() => {})
  })
  await expect(caller.call(ask, {}, { waitMs: 0 })).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
})

test('a mutation that a lost leader may have received does not fail with NO_QUORUM on later retries', async () => {
  let leads = true
  const { caller, network, other, third } = mesh(() => (leads ? other.self : undefined))
  other.handle(ask, () => {
    setImmediate(() => {
      leads = false
      network.kill('b')
    })
    return new Promise(() => {})
  })
  third.handle(ask, () => notLeader())
  const options = { waitMs: 300, changes: true }
  await expect(caller.call(ask, {}, options)).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
})

test('a call follows the leader hint in a NOT_LEADER reply', async () => {
  const { caller, other, third } = mesh(() => other.self)
  other.handle(ask, () => notLeader(third.self))
  third.handle(ask, () => ({ by: 'c' }))
  expect(await caller.call(ask, {}, { waitMs: 2_000 })).toEqual({ by: 'c' })
})

test('a call to a hung leader is aborted and retried as soon as a new leader is known', async () => {
  const listeners = new Set<() => void>()
  let leader = 'b' as PeerId
  const { caller, other, third } = mesh(() => leader, listeners)
  const asked = Promise.withResolvers<AbortSignal>()
  other.handle(ask, ({ signal }) => {
    asked.resolve(signal)
    return new Promise(() => {})
  })
  third.handle(ask, () => ({ by: 'c' }))
  const answer = caller.call(ask, {})
  const signal = await asked.promise
  // A notification that names the same leader must not abort the call.
  for (const listener of listeners) listener()
  expect(signal.aborted).toBe(false)
  leader = third.self
  for (const listener of listeners) listener()
  expect(await answer).toEqual({ by: 'c' })
  await expect.poll(() => signal.aborted).toBe(true)
  expect(listeners.size).toBe(0)
})

test('a call to a silent leader ends even without a successor, with an unknown outcome for a mutation', async () => {
  for (const changes of [false, true]) {
    const listeners = new Set<() => void>()
    let leader: PeerId | undefined = 'b' as PeerId
    const { caller, other, third } = mesh(() => leader, listeners)
    const asked = Promise.withResolvers<void>()
    other.handle(ask, () => {
      asked.resolve()
      return new Promise(() => {})
    })
    third.handle(ask, () => notLeader())
    // Otherwise each attempt would wait ten seconds.
    const answer = caller.call(ask, {}, { waitMs: 300, changes, signal: AbortSignal.timeout(5_000) })
    answer.catch(() => {})
    await asked.promise
    leader = undefined
    for (const listener of listeners) listener()
    await expect(answer).rejects.toMatchObject({
      code: changes ? expect.stringMatching(/^(UNKNOWN_OUTCOME|TIMEOUT)$/) : 'NO_QUORUM',
    })
    expect(listeners.size).toBe(0)
  }
})

test('a call does not hang on an unresponsive peer that was tried as a guess', async () => {
  const { caller, other, third } = mesh(() => undefined)
  for (const silent of [other, third]) silent.handle(ask, () => new Promise(() => {}))
  const options = { waitMs: 300, signal: AbortSignal.timeout(5_000) }
  await expect(caller.call(ask, {}, options)).rejects.toMatchObject({ code: 'NO_QUORUM' })
  // The peer may be the leader, and apply the mutation later.
  const change = caller.call(ask, {}, { ...options, changes: true })
  await expect(change).rejects.toMatchObject({ code: 'TIMEOUT' })
})

test('a call does not hang on an unresponsive peer that a leader hint named', async () => {
  const { caller, other, third } = mesh(() => undefined)
  other.handle(ask, () => notLeader(third.self))
  third.handle(ask, () => new Promise(() => {}))
  const options = { waitMs: 300, signal: AbortSignal.timeout(5_000) }
  await expect(caller.call(ask, {}, options)).rejects.toMatchObject({ code: 'NO_QUORUM' })
})
