import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { hasCode } from '../../../../src/base/errors.ts'
import { decodeRows, encodeRows } from '../../../../src/rows/index.ts'
import { bucketOf, hashKey } from '../../../../src/rows/values/hashing.ts'
import { keyEquals } from '../../../../src/rows/values/key-equality.ts'
import { compareValues } from '../../../../src/rows/values/ordering.ts'
import { runs } from '../../../support/seeds.ts'

const leaf = fc.oneof(
  fc.constantFrom(0, -0, 1, 2, -1, Number.NaN, Infinity, -Infinity, 0.5, 2 ** 31, 2 ** 40, '', '1', 'a', 'b'),
  fc.constantFrom(0n, 1n, 2n ** 60n, true, false, null, undefined, '\ud800', '__proto__'),
  fc.integer(),
  fc.double(),
  fc.string(),
  fc.date({ noInvalidDate: false }),
  fc.uint8Array({ maxLength: 2 }),
  fc.int8Array({ maxLength: 2 }),
)
const key: fc.Arbitrary<unknown> = fc.letrec(tie => ({
  value: fc.oneof(
    { depthSize: 'small' },
    leaf,
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom('a', 'b', '__proto__'), tie('value'), { noNullPrototype: true }),
    fc.array(fc.tuple(leaf, tie('value')), { maxLength: 2 }).map(entries => new Map(entries)),
    fc.array(leaf, { maxLength: 2 }).map(members => new Set(members)),
  ),
})).value
/** Two keys that are often equal but not identical. */
const pair = fc.oneof(
  fc.tuple(key, key),
  fc.tuple(leaf, leaf),
  key.map(value => [value, structuredClone(value)] as [unknown, unknown]),
)

describe('keys', () => {
  it('equal keys hash alike, and only equal keys compare as 0', async () => {
    await fc.assert(
      fc.property(pair, ([left, right]) => {
        const equal = keyEquals(left, right)
        expect(keyEquals(right, left)).toBe(equal)
        expect(compareValues(left, right) === 0).toBe(equal)
        if (equal) expect(hashKey(left)).toBe(hashKey(right))
      }),
      { numRuns: runs(1_000, 10_000) },
    )
  })

  it('a key is equal and has the same hash after encoding and decoding', async () => {
    await fc.assert(
      fc.property(key, value => {
        const [copy] = decodeRows(encodeRows([value]))
        expect(keyEquals(value, copy)).toBe(true)
        expect(hashKey(copy)).toBe(hashKey(value))
      }),
    )
  })

  it('objects are equal keys regardless of property order', () => {
    class Point {
      y = 'é'
      x = 1
    }
    Object.assign(Point.prototype, { inherited: 1 })
    for (const same of [{ x: 1, y: 'é' }, { y: 'é', x: 1n }, new Point()]) {
      expect(keyEquals({ x: 1, y: 'é' }, same)).toBe(true)
      // As 0.3.0 hashes it.
      expect(hashKey(same)).toBe(-1332566971)
    }
    expect(keyEquals({ x: 1, y: undefined }, { x: 1, z: undefined })).toBe(false)
  })

  it('are totally ordered', async () => {
    await fc.assert(
      fc.property(key, key, key, (a, b, c) => {
        const sign = (left: unknown, right: unknown): number => Math.sign(compareValues(left, right))
        expect(sign(a, b) + sign(b, a)).toBe(0)
        if (sign(a, b) <= 0 && sign(b, c) <= 0) expect(sign(a, c)).toBeLessThanOrEqual(0)
      }),
      { numRuns: runs(1_000, 10_000) },
    )
  })

  it('differ by type, but not by the sign of zero, NaN identity or property order', () => {
    const same: [unknown, unknown][] = [
      [0, -0],
      [Number.NaN, Number.NaN],
      [
        [1, [-0]],
        [1, [0]],
      ],
      [
        { a: 1, b: 2 },
        { b: 2, a: 1 },
      ],
      [new Date(5), new Date(5)],
      [1, 1n],
      [[2n ** 60n], [2 ** 60]],
    ]
    const different: [unknown, unknown][] = [
      [1, '1'],
      [2 ** 60, 2n ** 60n + 1n],
      [1, true],
      [null, undefined],
      ['a', ['a']],
      [[1, 2], [1]],
      [{ a: 1 }, { a: 2 }],
      [new Uint8Array([1]), new Int8Array([1])],
      [{}, []],
    ]
    for (const [left, right] of same) {
      expect(keyEquals(left, right)).toBe(true)
      expect(hashKey(left)).toBe(hashKey(right))
    }
    for (const [left, right] of different) {
      expect(keyEquals(left, right)).toBe(false)
      expect(hashKey(left)).not.toBe(hashKey(right))
    }
  })

  it('sort numbers by value, strings by code unit, NaN after numbers, null and undefined last', () => {
    const sorted = [
      false,
      true,
      -Infinity,
      -1,
      0,
      1n,
      1.5,
      2n,
      10,
      Infinity,
      Number.NaN,
      '',
      '10',
      '9',
      'a',
      'ä',
    ]
    const rest = [new Date(0), new Date(1), [], [1], [1, 2], [2], {}, { a: 1 }, { a: 2 }, null, undefined]
    const expected = [...sorted, ...rest]
    const shuffled = expected.toReversed()
    // Boxed, because Array.sort puts undefined last without calling the comparator.
    const boxed = shuffled.map(value => ({ value })).sort((a, b) => compareValues(a.value, b.value))
    expect(boxed.map(({ value }) => value)).toEqual(expected)
  })

  it('hash evenly over partitions for integers, fractions, strings and arrays', () => {
    for (const make of [
      (i: number): unknown => i,
      (i: number): unknown => i * 64,
      (i: number): unknown => i / 7,
      (i: number): unknown => `key${i}`,
      (i: number): unknown => [i, 'x'],
    ]) {
      for (const partitions of [7, 64]) {
        const sizes = new Int32Array(partitions)
        const total = 64_000
        for (let i = 0; i < total; i++) sizes[bucketOf(hashKey(make(i)), partitions)]!++
        expect(Math.max(...sizes) / (total / partitions)).toBeLessThan(1.15)
        expect(Math.min(...sizes) / (total / partitions)).toBeGreaterThan(0.85)
      }
    }
  })

  it('cannot be functions, symbols, promises, regular expressions, errors or cyclic values', () => {
    const cyclic: unknown[] = []
    cyclic.push(cyclic)
    const other: unknown[] = []
    other.push(other)
    for (const value of [() => 1, Symbol('s'), Promise.resolve(1), /x/, new Error('e'), cyclic]) {
      for (const use of [
        () => hashKey(value),
        () => compareValues(value, other),
        () => keyEquals(value, other),
      ]) {
        // A function or symbol is unequal to anything but itself; only containers are looked into.
        try {
          use()
        } catch (error) {
          expect(hasCode(error, 'VALUE_REFUSED')).toBe(true)
        }
      }
      expect(() => hashKey(value)).toThrow(/cannot be a key/)
    }
  })
})
