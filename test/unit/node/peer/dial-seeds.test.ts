import { expect, onTestFinished, test } from 'vitest'
import { asPeerId, silentLogger } from '../../../../src/base/index.ts'
import { dialSeeds } from '../../../../src/node/peer/dial-seeds.ts'

test('only a few of many seeds are dialled, and one that fails is replaced by the next', async () => {
  const dialled = new Set<string>()
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  await dialSeeds({
    transport: {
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
