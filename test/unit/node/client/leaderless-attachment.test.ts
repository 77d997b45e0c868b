import { expect, onTestFinished, test } from 'vitest'
import { asPeerId, bodyOf, type PeerId } from '../../../../src/base/index.ts'
import { Attachment, type AttachmentOptions } from '../../../../src/node/client/attachment.ts'

const [A, B, C] = [asPeerId('a'), asPeerId('b'), asPeerId('c')]
const HEARS = { leader: 'c', leaderSilentMs: 100 }
/** It knows the leader from gossip alone. */
const CUT_OFF = { leader: 'c', leaderSilentMs: 9_000 }
const ALL_DEAD = [A, B, C].map(peer => ({
  state: 'up',
  liveness: 'dead',
  addresses: [`/memory/p2p/${peer}`],
}))

/** A client at peer `a`. Each address ends with the name of its peer. */
function setUp(says: (peer: PeerId) => object, options: Partial<AttachmentOptions> = {}) {
  const connected = new Set([A])
  const dialled: PeerId[] = []
  const attachment = new Attachment({
    transport: {
      // As much of the answer as is read.
      call: async peer => ({ head: { members: ALL_DEAD, ...says(peer) } as never, body: bodyOf() }),
      connections: () => [...connected].map(peer => ({ peer })),
      onConnection: () => {},
      disconnect: peer => void connected.delete(peer),
      async dialAddress(address) {
        const peer = asPeerId(address.slice(-1))
        dialled.push(peer)
        connected.add(peer)
        return peer
      },
    },
    peer: A,
    address: 'host-a',
    addresses: ['host-a'],
    ...options,
  })
  onTestFinished(() => attachment[Symbol.dispose]())
  return { attachment, connected, dialled }
}

test('a client fails over to a peer that reaches the leader, although its own considers that one dead', async () => {
  const { attachment, connected, dialled } = setUp(peer => (peer === C ? HEARS : CUT_OFF))
  await Promise.all([attachment.findLeader(), attachment.findLeader()])
  expect(attachment.current()).toEqual({ peer: C, epoch: 1 })
  expect(dialled.toSorted()).toEqual([B, C])
  expect(connected).toEqual(new Set([A, C]))
})

test('it tries the given addresses when its peer has just started and knows no members', async () => {
  const { attachment } = setUp(peer => (peer === B ? HEARS : { members: [] }), {
    addresses: ['host-a', 'host-b'],
  })
  await attachment.findLeader()
  expect(attachment.current().peer).toBe(B)
})

test('it stays, and keeps no other connection, when nobody has a leader', async () => {
  const { attachment, connected } = setUp(() => ({}))
  await attachment.findLeader()
  expect(attachment.current()).toEqual({ peer: A, epoch: 0 })
  expect(connected).toEqual(new Set([A]))
})

test('it stays when an election ends during the search', async () => {
  let asked = 0
  const { attachment, connected } = setUp(() => (asked++ === 0 ? {} : HEARS))
  await attachment.findLeader()
  expect(attachment.current().peer).toBe(A)
  expect(connected).toEqual(new Set([A]))
})

test('it dials nobody when its peer has a leader, or when failover is disabled', async () => {
  for (const { attachment, dialled } of [
    setUp(() => HEARS),
    setUp(() => CUT_OFF, { staysWithoutLeader: true }),
  ]) {
    await attachment.findLeader()
    expect(dialled).toEqual([])
  }
})
