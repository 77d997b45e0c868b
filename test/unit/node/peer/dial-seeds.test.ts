import { expect, onTestFinished, test } from 'vitest'
import { asPeerId, silentLogger } from '../../../../src/base/index.ts'
import { dialSeeds } from '../../../../src/node/peer/joining/dial-seeds.ts'

test('only a few of many seeds are dialled, and one that fails is replaced by the next', async () => {
  const dialled = new Set<string>()
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  await dialSeeds({
    transport: {
      connections() {
        stop.abort()
        return [{ role: 'peer' }]
      },
      async dialAddress(address) {
        dialled.add(address)
        if (address === 'p1') throw new Error('refused')
        return asPeerId(address)
      },
    },
    addresses: Array.from({ length: 64 }, (_, at) => `p${at}`),
    isFound: () => false,
    signal: stop.signal,
    log: silentLogger,
  })
  expect([...dialled]).toEqual(['p0', 'p1', 'p2', 'p3'])
})

test('further seeds are dialled if those that have answered stop before the peer is admitted', async () => {
  const answered = new Set<string>()
  await dialSeeds({
    transport: {
      connections: () => [],
      async dialAddress(address) {
        if (answered.has(address)) throw new Error('refused')
        answered.add(address)
        return asPeerId(address)
      },
    },
    addresses: ['p1', 'p2', 'p3', 'p4'],
    isFound: () => answered.has('p4'),
    signal: AbortSignal.timeout(30_000),
    log: silentLogger,
  })
  expect([...answered]).toEqual(['p1', 'p2', 'p3', 'p4'])
})
