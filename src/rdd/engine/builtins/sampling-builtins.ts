import { inspect } from 'node:util'
import { seededRandom } from '../../../base/random.ts'
import { decodeRows } from '../../../rows/index.ts'
import { KeyedMap } from '../../../rows/values/keyed-map.ts'
import { hashKey } from '../../../rows/values/hashing.ts'
import { drawPositions, mixedSeed, poissonDraw } from '../../../rows/values/random-draws.ts'
import type { BuiltinFactory } from '../../task/stream-step.ts'
import { bySlices } from './position-builtins.ts'

type Elements = Iterable<unknown>
type Pair = readonly [unknown, unknown]

/** Sampling builtins: `fn(iterator, partitionIndex)` over a whole partition. */
export const SAMPLING_BUILTINS: Record<string, BuiltinFactory> = {
  /** Takes the elements whose draw is in [low, high). */
  bernoulli: (low: number, high: number, seed: number) =>
    bySlices(partition => {
      const random = seededRandom(mixedSeed(seed, partition))
      return function* (elements) {
        for (const element of elements) {
          const draw = random.next()
          if (draw >= low && draw < high) yield element
        }
      }
    }),
  poisson: (mean: number, seed: number) =>
    bySlices(partition => {
      const random = seededRandom(mixedSeed(seed, partition))
      return function* (elements) {
        for (const element of elements) {
          for (let times = poissonDraw(random, mean); times > 0; times--) yield element
        }
      }
    }),
  /** Samples pairs by the fraction of their key. @param encoded Rows [key, fraction]. */
  sampleByKey: (withReplacement: boolean, encoded: Uint8Array, seed: number) => {
    const fractions = new KeyedMap<unknown, number>()
    for (const [key, fraction] of decodeRows<[unknown, number]>(encoded)) fractions.set(key, fraction)
    return bySlices<Pair>(partition => {
      const random = seededRandom(mixedSeed(seed, partition))
      return function* (pairs) {
        for (const pair of pairs) {
          const fraction = fractions.get(pair[0])
          if (fraction === undefined) throw noFraction(pair[0])
          const times = withReplacement ? poissonDraw(random, fraction) : Number(random.next() < fraction)
          for (let i = 0; i < times; i++) yield pair
        }
      }
    })
  },
  /**
   * Samples an exact number of pairs for each key.
   * @param encoded One row for each partition: [key, number of pairs, number to take][].
   */
  sampleByQuota: (withReplacement: boolean, encoded: Uint8Array, seed: number) => {
    const quotas = decodeRows<[unknown, number, number][]>(encoded)
    return bySlices<Pair>(partition => {
      const taken = new KeyedMap<unknown, { positions: Map<number, number>; next: number }>()
      for (const [key, total, count] of quotas[partition] ?? []) {
        const random = seededRandom(mixedSeed(mixedSeed(seed, partition), hashKey(key)))
        taken.set(key, { positions: drawPositions(random, count, total, withReplacement), next: 0 })
      }
      return function* (pairs) {
        for (const pair of pairs) {
          const key = taken.get(pair[0])
          if (key === undefined) continue
          for (let times = key.positions.get(key.next) ?? 0; times > 0; times--) yield pair
          key.next++
        }
      }
    })
  },
  /** takeSample: picks elements by index. @param encoded One row for each partition: [index, times][], ascending. */
  pickAt: (encoded: Uint8Array) => {
    const wanted = decodeRows<[number, number][]>(encoded)
    return (elements: Elements, partition: number) => {
      const places = wanted[partition] ?? []
      const picked: unknown[] = []
      let next = 0
      let place = 0
      for (const element of elements) {
        if (next === places.length) break
        if (places[next]![0] === place++) {
          for (let times = places[next]![1]; times > 0; times--) picked.push(element)
          next++
        }
      }
      return picked
    }
  },
}

const anyElements = () => (elements: Elements) => elements
const byKey = () =>
  function* (pairs: Iterable<Pair>) {
    for (const pair of pairs) if (JSON.stringify(pair[0])) yield pair
  }

/** For the optimizer (see `builtinModel`). The draws are seeded, so they are no side effect. */
export const SAMPLING_MODELS: Record<string, BuiltinFactory> = {
  bernoulli: anyElements,
  poisson: anyElements,
  sampleByKey: byKey,
  sampleByQuota: byKey,
}

function noFraction(key: unknown): RangeError {
  return new RangeError(`sampleByKey() has no fraction for the key ${inspect(key)}`)
}
