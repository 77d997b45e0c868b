import { expect, test } from 'vitest'
import { asPeerId, below, seededRandom, shuffled, type PeerId } from '../../../../src/base/index.ts'
import { HolderGroups } from '../../../../src/dht/namespace/tree/holder-groups.ts'

const PEERS = Array.from({ length: 6 }, (_, i) => asPeerId(`peer-${i}`))
const ROUNDS = 200

test('replica counts per holder group match a scan of every block', () => {
  const random = seededRandom(7)
  let short = 0
  for (let round = 0; round < ROUNDS; round++) {
    const groups = new HolderGroups()
    const blocks = Array.from({ length: 20 }, () => {
      const holders = shuffled(random, PEERS).slice(0, below(random, 5))
      return { holders, replication: 1 + below(random, 5) }
    })
    for (const { holders, replication } of blocks) groups.count(groups.acquire(holders), 0, replication, 1)
    const live: ReadonlySet<PeerId> = new Set(shuffled(random, PEERS).slice(0, 1 + below(random, 6)))
    const expected = { underReplicated: 0, missing: 0, lastCopies: 0, short: 0 }
    for (const { holders, replication } of blocks) {
      const living = holders.filter(peer => live.has(peer)).length
      if (living === 0) expected.missing++
      if (living === 1 && replication > 1) expected.lastCopies++
      if (living < replication && living < live.size) expected.underReplicated++
      if (living < replication && living === live.size) expected.short++
    }
    expect(groups.counts(live)).toEqual(expected)
    short += expected.short
  }
  expect(short).toBeGreaterThan(0)
})

test('a block with replication 3 on both of two live peers counts as `short`, not under-replicated', () => {
  const groups = new HolderGroups()
  groups.count(groups.acquire(PEERS.slice(0, 3)), 0, 3, 1)
  expect(groups.counts(new Set(PEERS.slice(0, 2)))).toEqual({
    underReplicated: 0,
    missing: 0,
    lastCopies: 0,
    short: 1,
  })
  expect(groups.counts(new Set(PEERS.slice(0, 3)))).toEqual({
    underReplicated: 0,
    missing: 0,
    lastCopies: 0,
    short: 0,
  })
})
