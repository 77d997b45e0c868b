import { expect, test } from 'vitest'
import { pack } from '../../../../src/base/index.ts'
import { SentLocations } from '../../../../src/node/jobs/leader/sent-locations.ts'
import { JOBS } from '../../../../src/rdd/config.ts'
import type { ShuffleLocations } from '../../../../src/rdd/plan/task.ts'
import { LocationCache, packLocations } from '../../../../src/rdd/plan/packed-locations.ts'

const ID_CHARS = 52

function locations(maps: number, holders: number): ShuffleLocations {
  const peers = Array.from({ length: maps }, (_, map) => `${(map * 7) % holders}`.padStart(ID_CHARS, 'p'))
  return { shuffle: 's/fingerprint', node: 3, peers, version: 7 }
}

test('locations round-trip, also with more than 256 holders and with none', () => {
  for (const [maps, holders] of [
    [0, 1],
    [1, 1],
    [1_000, 5],
    [5_000, 700],
  ] as const) {
    const given = locations(maps, holders)
    expect(new LocationCache().unpack(packLocations(given))).toEqual(given)
  }
})

test('the locations of the maximum number of map outputs fit into one message header', () => {
  const { byteLength } = pack(packLocations(locations(JOBS.partitionsMax, 1_000)))
  expect(byteLength).toBeLessThan(300 * 1024)
})

test('locations are sent until the executor acknowledges them, and again after a change or its loss', () => {
  const [sent, cache] = [new SentLocations(), new LocationCache()]
  const given = locations(2_000, 2)
  const first = sent.pack('a', given)
  expect(sent.pack('a', given)).toEqual(first)
  const { peers } = cache.unpack(first)
  sent.acknowledge('a', [first])
  const later = sent.pack('a', given)
  expect(pack(later).byteLength).toBeLessThan(120)
  expect(cache.unpack(later).peers).toBe(peers)
  expect(() => new LocationCache().unpack(later)).toThrow('were not sent')
  expect(sent.pack('b', given)).toEqual(first)
  // An output that is computed again elsewhere leaves the version as it was.
  const moved = { ...given, peers: given.peers.with(5, 'c') }
  expect(cache.unpack(sent.pack('a', moved))).toEqual(moved)
  sent.forget('a')
  expect(sent.pack('a', given)).toEqual(first)
})

test('a location with an out-of-range holder index is rejected', () => {
  const packed = { shuffle: 's', node: 1, holders: ['a'], at: Uint8Array.of(0, 0, 1, 0), version: 0 }
  expect(() => new LocationCache().unpack(packed)).toThrow('map output 1')
})
