import { afterEach, expect, test, vi } from 'vitest'
import { asPeerId, ShoalError, silentLogger } from '../../../../src/base/index.ts'
import type { Member, MemberRecord } from '../../../../src/gossip/index.ts'
import { PEER } from '../../../../src/node/config.ts'
import { AddressTracker } from '../../../../src/node/peer/address-tracker.ts'

const SELF = asPeerId('self')
const OTHER = asPeerId('other')
const LOOPBACK = '/ip4/127.0.0.1/tcp/4001'
const HOME = '/ip4/10.0.0.2/tcp/4001'
const OFFICE = '/ip4/10.1.0.2/tcp/4001'
const labels = { host: 'h', zone: '' }

/** A tracker whose peer and one other member are both at HOME. */
function setUp() {
  vi.useFakeTimers()
  const member = (peerId = SELF): Member => ({
    peerId,
    name: peerId,
    addresses: [HOME],
    labels,
    incarnation: 1,
    state: 'alive',
  })
  const record = (peerId = SELF): MemberRecord => ({
    ...member(peerId),
    directoryId: peerId,
    weight: 1,
    draining: false,
    state: 'up',
    sinceMs: 0,
    joinedIndex: 1,
  })
  const world = {
    interfaces: [LOOPBACK, HOME],
    gossip: { self: member(), other: member(OTHER) },
    log: { self: record(), other: record(OTHER) },
    book: new Set<string>(),
    hasLeader: true,
  }
  const tracker = new AddressTracker({
    transport: {
      self: SELF,
      addresses: () => world.interfaces,
      addAddresses: (_, addresses) => addresses.forEach(address => world.book.add(address)),
      forgetAddresses: (_, addresses) => addresses.forEach(address => world.book.delete(address)),
      forgetPeer: () => world.book.clear(),
      checkConnections: () => {},
    },
    membership: {
      member: peer => world.gossip[peer === SELF ? 'self' : 'other'],
      announceAddresses: addresses => void (world.gossip.self.addresses = [...addresses]),
    },
    record: peer => world.log[peer === SELF ? 'self' : 'other'],
    async propose(command) {
      if (!world.hasLeader) throw new ShoalError('NO_QUORUM', { term: 1, voters: [] })
      if (command.type !== 'peer-join') return
      world.log.self.addresses = command.addresses
      world.log.self.temporary = command.temporary
    },
    log: silentLogger,
  })
  tracker.start()
  tracker.admitted()
  return { world, tracker }
}

const check = (): Promise<unknown> => vi.advanceTimersByTimeAsync(PEER.addressCheckMs)

afterEach(() => void vi.useRealTimers())

test('new addresses are announced without loopback, and reach the log as soon as there is a leader', async () => {
  const { world } = setUp()
  Object.assign(world, { interfaces: [LOOPBACK, OFFICE], hasLeader: false })
  await check()
  expect([world.gossip.self.addresses, world.log.self.addresses]).toEqual([[OFFICE], [HOME]])
  world.hasLeader = true
  await check()
  expect(world.log.self.addresses).toEqual([OFFICE])
})

test('a machine that is offline does not announce its loopback address', async () => {
  const { world } = setUp()
  world.interfaces = [LOOPBACK]
  await check()
  expect([world.gossip.self.addresses, world.log.self.addresses]).toEqual([[HOME], [HOME]])
})

test('a member that has left does not rejoin when its address changes', async () => {
  const { world } = setUp()
  world.log.self.state = 'left'
  world.interfaces = [OFFICE]
  await check()
  expect(world.log.self.addresses).toEqual([HOME])
})

test("a member's old address is dropped even if the log lags, but a user-supplied address is kept", () => {
  const { world, tracker } = setUp()
  const given = '/dns/name.example/tcp/4001'
  world.book.add(given)
  tracker.refresh(OTHER)
  expect([...world.book]).toEqual([given, HOME])
  world.gossip.other.addresses = [OFFICE]
  tracker.refresh(OTHER)
  expect([...world.book]).toEqual([given, OFFICE])
})

test('a dead member keeps its last addresses from both gossip and the log', () => {
  const { world, tracker } = setUp()
  world.gossip.other.state = 'dead'
  world.log.other.addresses = [OFFICE]
  tracker.refresh(OTHER)
  expect([...world.book]).toEqual([HOME, OFFICE])
})

test('a temporary peer that moves stays temporary', async () => {
  const { world, tracker } = setUp()
  world.log.self.temporary = true
  tracker.admitted()
  world.interfaces = [LOOPBACK, OFFICE]
  await vi.advanceTimersByTimeAsync(PEER.addressCheckMs)
  expect(world.log.self).toMatchObject({ addresses: [OFFICE], temporary: true })
})

test('a member that gossip and the log have forgotten leaves the address book', () => {
  const { world, tracker } = setUp()
  tracker.refresh(OTHER)
  world.book.add(OFFICE)
  Reflect.deleteProperty(world.gossip, 'other')
  tracker.refresh(OTHER)
  expect([...world.book]).toEqual([HOME, OFFICE])
  Reflect.deleteProperty(world.log, 'other')
  tracker.refresh(OTHER)
  expect([...world.book]).toEqual([])
})
