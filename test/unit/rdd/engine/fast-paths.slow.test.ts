import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { capture, encodeClosure, onlyKeys, tokeniserOf } from '../../../../src/closure/index.ts'
import { encodePairBatch } from '../../../../src/rows/codec/encode-column.ts'
import { decodeRows, encodeRows, PairEncoder } from '../../../../src/rows/index.ts'
import { TaskMemory } from '../../../../src/rdd/task/task-memory.ts'
import { AggregationTable } from '../../../../src/rdd/engine/tables/aggregation-table.ts'
import { hashKey } from '../../../../src/rows/values/hashing.ts'
import { KeyedMap } from '../../../../src/rows/values/keyed-map.ts'
import { collectGarbage } from '../../../support/garbage.ts'
import { runs } from '../../../support/seeds.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** Compares each fast path of the engine with a naive implementation, including the order of results. */

const seeded = (few: number) => ({ seed: 18, numRuns: runs(few, 8 * few) })
const many = <T>(item: fc.Arbitrary<T>, maxLength: number) => fc.array(item, { maxLength, size: 'max' })
const textOf = (units: string[], maxLength: number) =>
  many(fc.constantFrom(...units), maxLength).map(some => some.join(''))

const anyKey = fc.oneof(
  fc.integer({ min: -20, max: 900 }),
  fc.bigInt({ min: -20n, max: 900n }),
  textOf(['a', '\0', '\x01', '\x7f'], 14),
  textOf(['a', 'b', '\0'], 4).map(start => `${start}123456789`),
  textOf(['a', 'á', 'š'], 3),
  fc.constantFrom(
    Number.NaN,
    0.5,
    2 ** 31,
    2n ** 31n,
    2n ** 70n,
    -(2 ** 31),
    null,
    undefined,
    true,
    [1],
    [1n],
  ),
)

describe('the key index', () => {
  test('returns the same indexes, keys and hashes as a map while integer keys move to the id array', async () => {
    const rising = fc.constantFrom(1, 7, 1_000).map(step => Array.from({ length: 3_000 }, (_, i) => i * step))
    const property = fc.property(many(anyKey, 1_500), rising, (some, ids) => {
      const table = new AggregationTable(new TaskMemory(1 << 30).reservation('test'), { freezes: false })
      const model = new KeyedMap<unknown, number>()
      const keys = [...some, ...ids, ...some, ...ids]
      const expected = keys.map(key => {
        const [known, next] = [model.get(key), model.entries().length]
        if (known === undefined) model.set(key, next)
        return known ?? ~next
      })
      expect(keys.map(key => table.locate(key)).join()).toBe(expected.join())
      expect(table.keys).toEqual(model.entries().map(([key]) => key))
      expect(table.keyHashes().join()).toBe(table.keys.map(hashKey).join())
    })
    await fc.assert(property, seeded(10))
  })

  test('distinguishes strings whose hashes collide', async () => {
    const words = [
      'costarring',
      'liquid',
      'altarage',
      'zinke',
      'altarages',
      'zinkes',
      'declinate',
      'macallums',
    ].flatMap(word => [word, `${word}-and-much-longer`])
    expect(new Set(words.map(hashKey)).size).toBe(8)
    const lines = createLocal().parallelize([...words, ...words], 1)
    expect([...(await lines.flatMap(line => line.split(' ')).countByValue())]).toEqual(
      words.map(word => [word, 2]),
    )
  })
})

describe('pairs queued for batched lookup in a large table', () => {
  const filling = Array.from({ length: 10_000 }, (_, i) => [`k${i}`, i])

  test('are merged in input order, also when mixed with pairs that are not queued', async () => {
    const merge = (a, b) => `${a}|${b}`
    const pair = fc.tuple(anyKey, fc.oneof(fc.integer(), fc.double(), fc.constantFrom('x', null)))
    const property = fc.property(many(pair, 2_000), async some => {
      const pairs = [...filling, ...some, ...filling.slice(0, 700), ...some]
      const model = new KeyedMap()
      for (const [key, value] of pairs)
        model.set(key, model.get(key) === undefined ? value : merge(model.get(key), value))
      expect(await createLocal().parallelize(pairs, 1).reduceByKey(merge, 1).collect()).toEqual(
        model.entries(),
      )
    })
    await fc.assert(property, { ...seeded(3), plugins: [fc.unbiased()], endOnFailure: true })
  })

  test('report the right line or element when the merge function throws', async () => {
    const pairs = [...filling, ['k5', -1], ['a', 1], ['b', 1]]
    const mesh = createLocal({ files: { '/a': pairs.join('\n') } })
    const merged = rdd => rdd.reduceByKey((a, b) => a.toFixed(b)).count()
    const parsed = mesh.textFile('/a', 1).map(line => [line.split(',')[0], Number(line.split(',')[1])])
    await expect(merged(parsed)).rejects.toThrow(/line 10,?001/)
    await expect(merged(mesh.parallelize(pairs, 1))).rejects.toThrow("[ 'k5', -1 ]")
    await expect(merged(mesh.parallelize([...pairs, 'no pair'], 1))).rejects.toThrow("[ 'k5', -1 ]")
  })
})

test.each([
  [
    ({ next: [from, targets] }) => targets.map(to => [to, from]),
    [
      [1, [2]],
      [3, [4]],
    ],
  ],
  [row => row.next.map(to => [to, 1]), [[1, undefined, 2], [3]]],
  [row => row.next.map(([to]) => [to, 1]), [[[1], new Set([2])], [[3]]]],
  [row => row.next.match(/\p{L}+/gu) ?? [], ['a 😀', 'b']],
])('flatMap with %s calls a getter only once', async (fn, values) => {
  const rowOf = rest => ({
    get next() {
      return rest.shift()
    },
  })
  const counts = await createLocal().parallelize([values], 1).map(rowOf).flatMap(fn).countByValue()
  expect([...counts.keys()]).toEqual(fn(rowOf(values)))
})

describe('typed columns', () => {
  const kinds: fc.Arbitrary<unknown>[] = [
    fc.integer(),
    fc.double(),
    textOf(['a', 'b'], 26),
    anyKey,
    fc.constant(-0),
  ]
  const column = many(fc.oneof(...kinds.map(kind => many(kind, 40))), 3).map(parts => parts.flat())

  test('encode to the same bytes as plain arrays, wherever the value type changes', async () => {
    const property = fc.property(column, column, fc.integer({ min: 1, max: 60 }), (keys, values, rows) => {
      const encoder = new PairEncoder()
      for (let start = 0; start < keys.length; start += rows) {
        const lefts = keys.slice(start, start + rows)
        const rights = lefts.map((_, i) => values[start + i])
        for (const [i, key] of lefts.entries()) encoder.append(key, rights[i])
        const bytes = encoder.finish()[0]!
        expect(bytes.join()).toBe(encodePairBatch(lefts, rights, lefts.length).join())
        expect(decodeRows(bytes)).toEqual(lefts.map((key, i) => [key, rights[i]]))
      }
    })
    await fc.assert(property, seeded(100))
  })

  test('round-trip vectors and lists', async () => {
    const arrays = kinds.flatMap(kind => [many(kind, 5), fc.tuple(fc.double(), kind)])
    const property = fc.property(fc.oneof(...arrays.map(row => many<unknown>(row, 20))), rows => {
      expect(decodeRows(encodeRows(rows))).toEqual(rows)
    })
    await fc.assert(property, seeded(100))
  })
})

describe('joins', () => {
  const side = many(fc.oneof(fc.nat(3_000), fc.nat(50).map(String)), 2_500)

  test.each([1 << 28, 200_000, 30_000])(
    'match a nested-loop join with a memory limit of %i bytes',
    async memoryLimitBytes => {
      const property = fc.property(side, side, async (leftKeys, rightKeys) => {
        const mesh = createLocal({ memoryLimitBytes })
        const lefts = leftKeys.map((key, i) => [key, i / 2] as const).slice(0, 1_500)
        const rights = rightKeys.map((key, i) => [key, `${i}`.padEnd(100)] as const)
        const [ofLeft, ofRight] = [Map.groupBy(lefts, ([key]) => key), Map.groupBy(rights, ([key]) => key)]
        const none = [[null, null]]
        const full = [...new Set([...ofLeft.keys(), ...ofRight.keys()])].flatMap(key =>
          (ofLeft.get(key) ?? none).flatMap(([, a]) =>
            (ofRight.get(key) ?? none).map(([, b]) => [key, [a, b]] as const),
          ),
        )
        const [left, right] = [mesh.parallelize(lefts, 3), mesh.parallelize(rights, 9)]
        const same = async (rdd: { collect(): Promise<unknown> }, rows: unknown) =>
          expect(JSON.stringify(await rdd.collect())).toBe(JSON.stringify(rows))
        await same(left.fullOuterJoin(right, 1), full)
        await same(
          left.leftOuterJoin(right, 1),
          full.filter(([, [a]]) => a !== null),
        )
        await same(
          left.rightOuterJoin(right, 1),
          full.filter(([, [, b]]) => b !== null),
        )
        await same(
          left.join(right, 1),
          full.filter(([, both]) => !both.includes(null)),
        )
        await same(
          left.subtractByKey(right, 1),
          [...ofLeft.values()].flat().filter(([key]) => !ofRight.has(key)),
        )
      })
      await fc.assert(property, { ...seeded(2), plugins: [fc.unbiased()], endOnFailure: true })
    },
  )

  test.each([1, 32, 50, 200])('return the cross product for a key with %i rows on each side', async count => {
    const numbers = Array.from({ length: count }, (_, i) => i)
    const mesh = createLocal()
    const heavy = mesh.parallelize(
      numbers.map(i => ['heavy', i]),
      1,
    )
    const rows = await heavy
      .union(mesh.parallelize([['alone', 0]]))
      .join(heavy, 1)
      .collect()
    expect(rows.join(';')).toBe(numbers.flatMap(i => numbers.map(j => `heavy,${i},${j}`)).join(';'))
  })

  test('use the groups of a cached cogroup of the same datasets', async () => {
    const mesh = createLocal()
    const [left, right] = [mesh.parallelize([['a', 1]]), mesh.parallelize([['a', 2]])]
    const both = left.cogroup(right).cache().union(left.join(right))
    expect(JSON.stringify(await both.collect())).toBe('[["a",[[1],[2]]],["a",[1,2]]]')
  })

  test('report the joined row on which a function throws', async () => {
    const mesh = createLocal()
    const joined = mesh.parallelize([['a', 1]]).leftOuterJoin(mesh.parallelize([['b', 'x']]))
    await expect(joined.map(([, [, text]]) => text.length).sum()).rejects.toThrow(
      "element [ 'a', [ 1, null ] ]",
    )
  })

  test('lose no match when the left side fits in memory and the right side causes a spill', async () => {
    const mesh = createLocal({ memoryLimitBytes: 200_000 })
    const left = mesh.range(300).map(key => [key, key] as const)
    const right = mesh.range(12_000).map(i => [i % 600, 'x'.repeat(100)] as const)
    expect(await left.join(right, 1).count()).toBe(6_000)
  })
})

describe('tokenisers', () => {
  type Cut = (line: string) => string[]
  const recognised: Cut[] = [
    line => line.split(' '),
    line => line.trim().split(/\s+/),
    line => line.split(/[ ,]/),
    line => line.split(/\W+/).filter(Boolean),
    line =>
      line
        .toUpperCase()
        .split(',')
        .filter(word => word.length > 0),
    line => line.split(/[^\p{L}]+/u),
    line => line.toLowerCase().match(/[a-z']+/g) ?? [],
    line => line.match(/\S+/g) || [],
    line => line.match(/[a-z]+/giu) ?? [],
    function (line) {
      return line.toLowerCase().match(/\p{L}+/gu) ?? []
    },
  ]
  const others: Cut[] = [
    line => line.split(''),
    line => line.split(', '),
    line => line.split(' ', 2),
    line => line.split(/(\s+)/),
    line => line.split(/\s*/),
    line => line.split(' ').filter(word => word.length > 1),
    line => line.match(/\w+/) ?? [],
    line => line.match(/\w/g) ?? [],
    line => line.match(/\w+?/g) ?? [],
    line => line.match(/\w+/gy) ?? [],
    line => line.match(/[a][b]+/g) ?? [],
    line => line.match(/\w+/g) ?? ['none'],
  ]
  const isRecognised = (cut: (element: never) => unknown) =>
    tokeniserOf(encodeClosure(capture(cut))) !== undefined
  const line = fc.oneof(
    textOf(['a', 'B', ' ', ',', 'aaaa'], 12),
    textOf(['a', ' ', "'", '\t', '\0', 'é', 'Σ', 'İ', 'ß', '\u212a', '\u00a0', '𝒜', '😀', '\ud835'], 8),
  )

  test('are recognised in their common forms only', () => {
    expect([...others, ...recognised].filter(isRecognised)).toEqual(recognised)
    expect(isRecognised(({ text }: { text: string }) => text.split(' '))).toBe(true)
    expect(isRecognised((lines: string[]) => lines.pop()!.split(' '))).toBe(false)
  })

  test.each(recognised.map(cut => [String(cut), cut] as const))(
    'word counts with %s match calling the function directly',
    async (_, cut) => {
      const property = fc.property(many(line, 300), async some => {
        const lines = ['', 'a '.repeat(400), ...some, `a ${'b'.repeat(70_000)}`, ...some]
        const counts = (words: string[]) =>
          [...Map.groupBy(words, word => word)].map(([word, all]) => [word, all.length])
        const words = createLocal().parallelize(lines, 1).flatMap(cut)
        expect([...(await words.countByValue())]).toEqual(counts(lines.flatMap(cut)))
        // The key is sometimes the word itself and sometimes another word in the table.
        const stem = (word: string) => word.replace(/a$/, '')
        const stems = words.map((word): [string, number] => [stem(word), 1]).reduceByKey((a, b) => a + b)
        expect(await stems.collect()).toEqual(counts(lines.flatMap(cut).map(stem)))
      })
      await fc.assert(property, { ...seeded(2), plugins: [fc.unbiased()], endOnFailure: true })
    },
  )

  test.each(recognised.map(cut => [String(cut), cut] as const))(
    'word counts of a text file with %s match calling the function directly',
    async (_, cut) => {
      const ascii = textOf(['a', 'B', ' ', ',', 'aaaaa', '\r', '\x7f'], 12)
      const property = fc.property(
        many(fc.oneof(ascii, ascii, line), 1_500),
        many(ascii, 300),
        async (some, clean) => {
          const plain = clean.map(each => each.replaceAll(/\r(?!$)/g, ''))
          const long = [4_094, 4_095, 4_096, 70_000].flatMap(units => [
            ' '.repeat(units),
            `${'a'.repeat(units)}\r`,
          ])
          const text = ['a b', some, plain, plain, plain, long, plain, 'a b'].flat().join('\n').toWellFormed()
          const expected = [...Map.groupBy(text.split(/\r?\n/).flatMap(cut), word => word)]
          const words = createLocal({ files: { '/a': text } })
            .textFile('/a', 1)
            .flatMap(cut)
          const sums = async pairs => JSON.stringify(await pairs.reduceByKey((a, b) => a + b, 1).collect())
          expect(await sums(words.map(word => [word, 1]))).toBe(
            JSON.stringify(expected.map(([word, all]) => [word, all.length])),
          )
          expect(await sums(words.map(word => [word, word.length]))).toBe(
            JSON.stringify(expected.map(([word, all]) => [word, all.join('').length])),
          )
        },
      )
      await fc.assert(property, { ...seeded(1), plugins: [fc.unbiased()], endOnFailure: true })
    },
  )

  test('onlyKeys accepts only a function that pairs the word with a literal', () => {
    const pairings = [
      word => [word, 1],
      word => [word, word],
      word => [1, word],
      ([word]) => [word, 1],
      word => [word, 1, word],
    ]
    expect(pairings.filter(fn => onlyKeys(encodeClosure(capture(fn))))).toEqual(pairings.slice(0, 1))
  })

  test("fail with the function's own error and the input line", async () => {
    const words = createLocal({ files: { '/a': '{"text":"a b"}\n{}\n' } })
      .textFile('/a', 1)
      .map((json): { text: string } => JSON.parse(json))
      .flatMap(row => row.text.split(' '))
    const plain = await words.count().catch(String)
    expect(plain).toMatch(/reading 'split'.*line 2/)
    expect(await words.countByValue().catch(String)).toBe(plain)
  })
})

test('aggregate matches Array.reduce when the accumulated value alternates between number and string', async () => {
  const step = (value: unknown, x: number) => (x % 7 === 0 ? String(value) : Number(value) / -2 + x)
  const property = fc.property(many(fc.integer(), 2_500), async numbers => {
    const folded = await createLocal()
      .parallelize(numbers, 1)
      .aggregate<unknown>(-0, step, (_, last) => last)
    expect(folded).toBe(numbers.reduce<unknown>(step, -0))
  })
  await fc.assert(property, seeded(10))
})

describe('the stages of a loop', () => {
  test('share code only if their captured constants are equal', async () => {
    const property = fc.property(many(fc.integer({ min: 1, max: 3 }), 6), async factors => {
      let pairs = createLocal().parallelize<readonly [number, number]>([[0, 1]], 2)
      for (const factor of factors) {
        pairs = pairs
          .flatMap(([key, value]) => [[key + 1, value] as const, [key + 1, 1] as const])
          .reduceByKey((a, b) => a * factor + b, factor)
      }
      expect(await pairs.collect()).toEqual([
        [factors.length, factors.reduce((a, factor) => a * factor + 1, 1)],
      ])
    })
    await fc.assert(property, seeded(10))
  })

  test('have their own copies of captured data', async () => {
    const seen: number[] = []
    let pairs = createLocal().parallelize<readonly [number, number]>([[0, 0]], 1)
    for (let i = 0; i < 4; i++)
      pairs = pairs.map(([key]) => [key, seen.push(key)] as const).reduceByKey(a => a)
    expect(await pairs.collect()).toEqual([[0, 1]])
  })
})

describe('a job that is run again', () => {
  test('does not retain the data of earlier runs in memory', async () => {
    const mesh = createLocal()
    const bytes = new Uint8Array(8 << 20)
    const heldAfter = async (zeros: number[]) => {
      for (const zero of zeros)
        await mesh
          .parallelize([[1, bytes]], 1)
          .foldByKey(zero, sum => sum)
          .count()
      // The second collection waits until the buffers of the first are freed.
      await collectGarbage()
      await collectGarbage()
      return process.memoryUsage().arrayBuffers
    }
    const before = await heldAfter([0, 1])
    expect((await heldAfter([2, 3, 4, 5, 6, 7])) - before).toBeLessThan(4 * bytes.length)
  })

  test('does not see properties that an earlier run set on its functions', async () => {
    const mesh = createLocal()
    const holder = () => {}
    function Box() {}
    const counters = [
      () => (new Box().constructor.calls = (new Box().constructor.calls ?? 0) + 1),
      () => (holder.calls = (holder.calls ?? 0) + 1),
      function count() {
        return (count.calls = (count.calls ?? 0) + 1)
      },
    ]
    for (const counter of [...counters, ...counters])
      expect(await mesh.range(0, 3, 1, 1).map(counter).sum()).toBe(6)
  })
})
