import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { asBlockId, asPeerId, systemRandom } from '../../../../src/base/index.ts'
import { pinSlowdown } from '../../../../src/base/time/overload.ts'
import { FILE_DEFAULTS } from '../../../../src/dht/config.ts'
import type { FileServicePorts } from '../../../../src/dht/file-ports.ts'
import type { BlockStatus } from '../../../../src/dht/namespace-types.ts'
import { HedgePolicy } from '../../../../src/dht/transfer/hedge-policy.ts'
import { HedgedStream } from '../../../../src/dht/transfer/hedged-stream.ts'
import { HolderRanking } from '../../../../src/dht/transfer/holder-ranking.ts'
import { IdleTimeout } from '../../../../src/dht/transfer/idle-timeout.ts'
import { Replicator } from '../../../../src/dht/transfer/replicator.ts'

const PEER = asPeerId('ada')
const never = (): Promise<never> => new Promise(() => {})

beforeEach(() => void vi.useFakeTimers())
afterEach(() => {
  vi.useRealTimers()
  pinSlowdown(1)
})

describe.each([1, 4])('with a slowdown of %i', factor => {
  async function firesAfter(ms: number, start: (fire: () => undefined) => unknown): Promise<void> {
    pinSlowdown(factor)
    const fire = vi.fn<() => undefined>()
    start(fire)
    await vi.advanceTimersByTimeAsync(0.9 * ms * factor)
    expect(fire).not.toHaveBeenCalled()
    await vi.advanceTimersByTimeAsync(0.4 * ms * factor)
    expect(fire).toHaveBeenCalled()
  }

  test('the idle timeout of a stream is scaled by the slowdown', () =>
    firesAfter(1_000, fire => {
      const silent = { [Symbol.asyncIterator]: () => ({ next: never }) }
      return new IdleTimeout('it', 1_000).watch(silent, new AbortController().signal).next().catch(fire)
    }))

  test('the acknowledgement timeout of a replica is scaled by the slowdown', () =>
    firesAfter(FILE_DEFAULTS.ackTimeoutMs, onFailed => {
      const block = { blockId: asBlockId('b'), path: '/f', leaseIndex: 1 }
      const replicator = new Replicator({
        block,
        options: FILE_DEFAULTS,
        send: never,
        needed: 1,
        prefixBytes: 0,
        onProgress() {},
        onFailed,
      })
      replicator.end()
      replicator.add([PEER])
    }))

  test.each([
    ['connected', 0, 100],
    ['unconnected', undefined, 350],
  ])('the hedge delay for a silent %s holder is scaled by the slowdown', (_, rttMs, ms) =>
    firesAfter(ms, spare => {
      const policy = new HedgePolicy({ hedgeFloorMs: 100, hedgeShareMax: 1 })
      const parts = {
        policy,
        spare,
        open: () => ({ next: never }),
        rttMs: () => rttMs,
        onSlow() {},
        onFailed() {},
      }
      return new HedgedStream(parts, PEER, 0).next(0)
    }),
  )
})

test('an unconnected holder is ranked first once the connected one is busy', () => {
  const block = { holders: ['bob', PEER] } as unknown as BlockStatus
  const ranking = new HolderRanking({
    transport: { self: 'me', linkTo: (peer: string) => (peer === PEER ? {} : undefined) },
    namespace: () => ({ blockOf: () => block }),
    slots: () => ({ writersOf: () => [] }),
    peers: () => [],
    isAlive: () => true,
    clock: { nowMs: () => 0 },
    random: systemRandom,
  } as unknown as FileServicePorts)
  for (const expected of [PEER, PEER, 'bob']) {
    expect(ranking.order(block)[0]).toBe(expected)
    ranking.begin(PEER)
  }
})
