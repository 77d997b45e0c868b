import { expect, onTestFinished, test } from 'vitest'
import { asPeerId, bodyOf, ShoalError, type PeerId } from '../../../../src/base/index.ts'
import { Attachment, type AttachmentOptions } from '../../../../src/node/client/attachment.ts'

const [A, B, C] = [asPeerId('a'), asPeerId('b'), asPeerId('c')]
const HEARS = { leader: 'c', leaderSilentMs: 100 }
/** A peer that knows the leader only from gossip. */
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
      // Only the fields that the client reads.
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

test('a client fails over to a peer that reaches the leader, even one that its peer considers dead', async () => {
  const { attachment, connected, dialled } = setUp(peer => (peer === C ? HEARS : CUT_OFF))
  await Promise.all([attachment.findLeader(), attachment.findLeader()])
  expect(attachment.current()).toEqual({ peer: C, epoch: 1 })
  expect(dialled.toSorted()).toEqual([B, C])
  expect(connected).toEqual(new Set([A, C]))
})

test('a client tries its seed addresses when its peer has just started and knows no members', async () => {
  const { attachment } = setUp(peer => (peer === B ? HEARS : { members: [] }), {
    addresses: ['host-a', 'host-b'],
  })
  await attachment.findLeader()
  expect(attachment.current().peer).toBe(B)
})

test('a client stays with its peer and closes other connections when no peer has a leader', async () => {
  const { attachment, connected } = setUp(() => ({}))
  await attachment.findLeader()
  expect(attachment.current()).toEqual({ peer: A, epoch: 0 })
  expect(connected).toEqual(new Set([A]))
})

test('a client stays with its peer when an election ends during the search', async () => {
  // The first request lists the other peers, and the second starts the search.
  let asked = 0
  const { attachment, connected } = setUp(() => (asked++ < 2 ? {} : HEARS))
  await attachment.findLeader()
  expect(attachment.current().peer).toBe(A)
  expect(connected).toEqual(new Set([A]))
})

test('a client dials no other peer when its peer has a leader, or when failover is disabled', async () => {
  for (const { attachment, dialled } of [
    setUp(() => HEARS),
    setUp(() => CUT_OFF, { staysWithoutLeader: true }),
  ]) {
    await attachment.findLeader()
    expect(dialled).toEqual([])
  }
})

test('a client leaves a peer whose disk is full', async () => {
  const { attachment } = setUp(peer => ({ ...HEARS, space: peer === B ? 'ok' : 'full' }))
  await attachment.findLeader()
  expect(attachment.current().peer).toBe(B)
})

test("a client leaves a peer after a disk-full error, even if the peer's status is healthy", async () => {
  const { attachment } = setUp(() => HEARS)
  await attachment.findLeader(A)
  expect(attachment.current().peer).not.toBe(A)
})

test('a client moves to the peer that a stopping peer suggests, but never back to a stopping one', async () => {
  const { attachment, connected, dialled } = setUp(() => ({ ...HEARS, members: [] }))
  attachment.onStopping(A, [['/memory/p2p/b']])
  expect(await attachment.peer()).toBe(B)
  expect(connected).toContain(A)
  attachment.onStopping(B, [['/memory/p2p/a']])
  await expect(attachment.peer()).rejects.toThrow('is stopping')
  expect(dialled).toEqual([B])
})

test.each([
  { what: 'stays with a slow peer that answers before another one', timeouts: 1, peer: A },
  { what: 'leaves a peer that hangs', timeouts: 2, peer: B },
])('a client $what, with one probe shared by all requests', async ({ timeouts, peer }) => {
  // The first request lists the other peers.
  let asked = -1
  const says = (): object => {
    if (++asked > 0 && asked <= timeouts)
      throw new ShoalError('TIMEOUT', { what: 'a probe', timeoutMs: 3_000 })
    return HEARS
  }
  const { attachment } = setUp(says, { addresses: ['host-b'] })
  await Promise.allSettled([attachment.probe(A), attachment.probe(A), attachment.probe(A)])
  expect([await attachment.peer(), asked]).toEqual([peer, 2])
})
