import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { asPeerId, bodyOf, ShoalError, type PeerId } from '../../../../src/base/index.ts'
import { Attachment } from '../../../../src/node/client/attachment.ts'
import { peerStatus } from '../../../../src/node/messages/log-messages.ts'

/** The client is given one peer's address, and must discover the other peer from it. */

const GIVEN = asPeerId('given')
const OTHER = asPeerId('other')
const addressOf = (peer: PeerId): string => `/memory/p2p/${peer}`

/** The peer's replies to discovery: a number of failures, and then these members. */
let inVain: number
let told: PeerId[]
let questions: number
let lose: () => void
let attachment: Attachment

beforeEach(() => {
  vi.useFakeTimers()
  inVain = 0
  told = [GIVEN, OTHER]
  questions = 0
})

function attach() {
  attachment = new Attachment({
    transport: {
      async call(peer, type) {
        expect(type.name).toBe(peerStatus.name)
        questions += 1
        if (questions <= inVain) throw new ShoalError('TIMEOUT', { what: type.name, timeoutMs: 10_000 })
        const members = told.map(id => ({ state: 'up', liveness: 'alive', addresses: [addressOf(id)] }))
        // Only the fields that the client reads.
        return { head: { peerId: peer, members } as never, body: bodyOf() }
      },
      connections: () => [],
      disconnect: () => {},
      onConnection(listener) {
        lose = () => listener(GIVEN, 'closed')
      },
      async dialAddress(address) {
        if (address === addressOf(GIVEN)) throw new ShoalError('UNREACHABLE', { peer: GIVEN })
        return OTHER
      },
    },
    peer: GIVEN,
    address: addressOf(GIVEN),
    addresses: [addressOf(GIVEN)],
  })
}

afterEach(() => {
  attachment[Symbol.dispose]()
  vi.useRealTimers()
})

test('a client fails over when its peer dies right after the first reply', async () => {
  attach()
  await vi.advanceTimersByTimeAsync(0)
  lose()
  expect(await attachment.peer()).toBe(OTHER)
})

test('a client soon retries a failed peer discovery, and can then fail over', async () => {
  inVain = 1
  attach()
  await vi.advanceTimersByTimeAsync(1_000)
  lose()
  expect(await attachment.peer()).toBe(OTHER)
})

test('a client soon repeats discovery if its peer knew no other peers, and can then fail over', async () => {
  told = [GIVEN]
  attach()
  await vi.advanceTimersByTimeAsync(100)
  told = [GIVEN, OTHER]
  await vi.advanceTimersByTimeAsync(1_000)
  lose()
  expect(await attachment.peer()).toBe(OTHER)
})

test('discovery backs off while the peer is alone, and runs once a minute when others are known', async () => {
  told = [GIVEN]
  attach()
  await vi.advanceTimersByTimeAsync(600_000)
  expect(questions).toBeLessThan(20)
  told = [GIVEN, OTHER]
  await vi.advanceTimersByTimeAsync(60_000)
  const before = questions
  await vi.advanceTimersByTimeAsync(600_000)
  expect(questions - before).toBe(10)
})
