import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { hasCode } from '../../../src/base/index.ts'
import {
  decodeJoinedPairs,
  decodePairBatches,
  encodeSmallBuckets,
  PairEncoder,
} from '../../../src/rows/index.ts'
import type { PairColumns } from '../../../src/rows/codec/row-decoder.ts'

type Pair = [unknown, unknown]

const KINDS: fc.Arbitrary<unknown>[] = [
  fc.integer(),
  fc.oneof(fc.double(), fc.constantFrom(-0, Number.NaN, 2 ** 31, 1)),
  fc.string(),
  fc.string({ unit: 'binary' }),
  fc.constantFrom('x'.repeat(300), ''),
  fc.tuple(fc.nat(), fc.string()),
  fc.constant(Object.assign([1], { extra: 2 })),
  fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.constant(undefined)),
]

/** Buckets that each have their own kinds of keys and values. */
function bucketsOf(maxLength: number): fc.Arbitrary<Pair[][]> {
  const kind = fc.constantFrom(...KINDS)
  const bucket = fc
    .tuple(kind, kind)
    .chain(([key, value]) => fc.array(fc.tuple(key, value), { maxLength, size: 'max' }))
  return fc.array(fc.oneof(bucket, fc.constant([])), { minLength: 1, maxLength: 6 })
}

function encoded(pairs: readonly Pair[]): Buffer {
  const encoder = new PairEncoder()
  for (const [key, value] of pairs) encoder.append(key, value)
  return Buffer.concat(encoder.finish())
}

function inOnePass(buckets: readonly Pair[][], bytesMax = Infinity): ReturnType<typeof encodeSmallBuckets> {
  const rows = buckets
    .flatMap((pairs, bucket) => pairs.map(([key, value], place) => ({ key, value, bucket, place })))
    .toSorted((a, b) => a.place - b.place)
  const pairs = {
    keys: rows.map(({ key }) => key),
    values: rows.map(({ value }) => value),
    buckets: Int32Array.from(rows, ({ bucket }) => bucket),
  }
  return encodeSmallBuckets(pairs, buckets.length, bytesMax)
}

function pairsOf(batches: Iterable<PairColumns>): Pair[] | 'malformed' {
  try {
    return [...batches].flatMap(({ keys, values, count }) =>
      Array.from({ length: count }, (_, i): Pair => [keys[i], values[i]]),
    )
  } catch (error) {
    if (hasCode(error, 'BAD_MESSAGE')) return 'malformed'
    throw error
  }
}

test('encoding small buckets in one pass gives the same bytes as one encoder per bucket', async () => {
  await fc.assert(
    fc.property(bucketsOf(32), buckets => {
      const { bytes, offsets } = inOnePass(buckets)!
      const found = buckets.map((_, r) => Buffer.from(bytes.subarray(offsets[r], offsets[r + 1])))
      expect(found.map(each => each.toString('hex'))).toEqual(
        buckets.map(each => encoded(each).toString('hex')),
      )
      expect(offsets.at(-1)).toBe(bytes.length)
    }),
  )
})

test('one-pass encoding returns undefined for many or large pairs in a bucket, or a large output', () => {
  expect(inOnePass([Array.from({ length: 33 }, (_, i) => [i, i])])).toBeUndefined()
  expect(inOnePass([[[1, 'x'.repeat(40_000)]]])).toBeUndefined()
  expect(inOnePass([[[1, 1]], [[2, 2]]], 64)).toBeUndefined()
})

test('joined decoding gives the same pairs and errors as decoding each batch', async () => {
  const damage = fc.option(fc.tuple(fc.nat(), fc.nat(255), fc.boolean()), { freq: 3 })
  await fc.assert(
    fc.property(fc.oneof(bucketsOf(2), bucketsOf(40)), damage, fc.nat(8), (buckets, change, shift) => {
      let bytes = Buffer.concat([Buffer.alloc(shift), ...buckets.map(encoded)]).subarray(shift)
      if (change !== null && bytes.length > 0) {
        const [at, byte, isCut] = change
        if (isCut) bytes = bytes.subarray(0, at % bytes.length)
        else bytes[at % bytes.length] = byte
      }
      expect(pairsOf(decodeJoinedPairs(bytes, 64))).toEqual(pairsOf(decodePairBatches(bytes)))
    }),
    { numRuns: 400 },
  )
})

test('tiny batches are joined up to the limit', () => {
  const bytes = Buffer.concat(Array.from({ length: 1_500 }, (_, i) => encoded([[i, `${i}`]])))
  const counts = Array.from(decodeJoinedPairs(bytes, 1_024), ({ count }) => count)
  expect(counts).toHaveLength(2)
  expect(counts[0]).toBeLessThanOrEqual(1_024)
})
