// oxlint-disable typescript/no-extraneous-class -- only the identity of these classes matters
import { createRequire } from 'node:module'
import { describe, expect, test } from 'vitest'
import type * as Factories from './counter-factories.ts'
import * as counter from './counter-module.ts'
import { count as imported, increment } from './counter-module.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal({ onWarning() {} })
const three = () => mesh.parallelize([1, 2, 3], 1)

function makeCounter() {
  let n = 0
  return { next: () => ++n, peek: () => n }
}

describe('the functions of a stage share', () => {
  test('classes and objects, with the action and across a union', async () => {
    class Bad extends Error {}
    const rules = { skip: {} }
    const { skip } = rules
    const marked = three().map(x => [new Bad(), rules.skip, x][x - 1])
    const kinds = (all, row) => all + (row instanceof Bad ? 'b' : row === skip ? 's' : '-')
    expect(await marked.union(marked).aggregate('', kinds, (a, b) => a + b)).toBe('bs-bs-')
  })

  test('objects, even when a cached sibling RDD has already captured the same parent', async () => {
    const SKIP = {}
    const marked = three().map(x => (x === 2 ? SKIP : x))
    const cached = marked.filter(x => x !== SKIP).cache()
    mesh.runner.cacheBytesMax.memory = 0
    await cached.count()
    expect(await cached.union(marked.filter(x => x !== SKIP)).collect()).toEqual([1, 3, 1, 3])
    mesh.runner.cacheBytesMax.memory = Infinity
  })

  test('a function that is compared, constructed or has properties', async () => {
    function Point() {}
    function tally() {
      return (tally.calls = (tally.calls ?? 0) + 1)
    }
    const made = three().map(() => [new Point(), tally()])
    expect(await made.map(([point]) => point instanceof Point && tally()).collect()).toEqual([2, 4, 6])
  })

  test('a variable used in destructuring, loop heads, shorthand properties, typeof and templates', async () => {
    let state = 0
    let pick = x => x
    const written = three().map(x => {
      ;({ state = -1 } = { state: x === 2 ? undefined : x })
      for (pick of [y => y * x]) state++
      return x
    })
    const read = written.map(() => [{ state }, typeof state, pick(10), `${state}`])
    expect(await read.collect()).toEqual([
      [{ state: 2 }, 'number', 10, '2'],
      [{ state: 0 }, 'number', 20, '0'],
      [{ state: 4 }, 'number', 30, '4'],
    ])
  })

  test('a variable with methods, classes and accessors', async () => {
    let total = 0
    class Till {
      static add(x) {
        total += x
      }
    }
    const view = {
      get total() {
        return total
      },
      half() {
        return total / 2
      },
    }
    const added = three().map(x => Till.add(x))
    expect(await added.map(() => view.total + view.half()).collect()).toEqual([1.5, 4.5, 9])
  })

  test('a variable that a module exports', async () => {
    const counted = three().map(() => increment())
    expect(await counted.map(() => imported).collect()).toEqual([1, 2, 3])
    await expect(counted.map(() => counter.count).collect()).rejects.toThrow(/"counter".*import \{ count \}/)
  })

  test('the buffer behind two typed arrays', async () => {
    const float = new Float32Array(1)
    const bits = new Uint32Array(float.buffer)
    const written = three().map(x => (float[0] = x))
    expect(await written.map(() => bits[0]).first()).toBe(0x3f800000)
  })

  test('a variable inside a broadcast', async () => {
    const shared = mesh.broadcast(makeCounter())
    const peeked = three().map(() => (shared.value.next(), shared.value.peek()))
    expect(await peeked.collect()).toEqual([1, 2, 3])
  })

  test('a registered class with a broadcast value', async () => {
    class Model {
      weight = 1
    }
    const local = createLocal()
    local.registerClass(Model)
    const model = local.broadcast(new Model())
    expect(
      await local
        .range(1)
        .map(() => model.value instanceof Model)
        .first(),
    ).toBe(true)
  })

  test('nothing with a cached RDD that they read, or with the next job', async () => {
    let n = 0
    const numbered = three()
      .map(() => ++n)
      .cache()
    const both = numbered.map(x => 10 * x + ++n)
    expect(await both.collect()).toEqual([11, 22, 33])
    expect(await both.collect()).toEqual([11, 22, 33])
  })
})

describe('distinct variables with the same name and value stay separate', () => {
  test('in two blocks', async () => {
    let first, second
    {
      let n = 0
      first = () => ++n
    }
    {
      let n = 0
      second = x => 10 * x + ++n
    }
    expect(await three().map(first).map(second).collect()).toEqual([11, 22, 33])
  })

  test('in two calls of a factory', async () => {
    const [a, b] = [makeCounter(), makeCounter()]
    const stepped = three().map(() => a.next() + a.next() + b.next())
    expect(await stepped.map(() => 10 * a.peek() + b.peek()).collect()).toEqual([21, 42, 63])
    const [left, right] = [makeCounter().next, makeCounter().next]
    expect(await three().map(left).map(right).collect()).toEqual([1, 2, 3])
  })

  test('in two calls of a function that applies operators', async () => {
    const summed = rdd => {
      let sum = 0
      return rdd.filter(x => (sum += x)).map(() => sum)
    }
    expect(await summed(summed(three())).collect()).toEqual([1, 4, 10])
  })

  test('but functions created in a loop still share one outer variable', async () => {
    let n = 0
    let rdd = three()
    for (let i = 0; i < 2; i++) rdd = rdd.map(() => ++n)
    expect(await rdd.collect()).toEqual([2, 4, 6])
  })

  test('in two calls of a factory whose results are destructured', async () => {
    const { next, peek } = makeCounter()
    const { next: next2, peek: peek2 } = makeCounter()
    const stepped = three().map(() => next() + next() + next2())
    expect(await stepped.map(() => 10 * peek() + peek2()).collect()).toEqual([21, 42, 63])
    expect(
      await three()
        .map(() => (next(), peek2()))
        .collect(),
    ).toEqual([0, 0, 0])
  })

  test('and functions that may come from two calls are rejected, unless an object holds them', async () => {
    const [a, b] = [makeCounter(), makeCounter()]
    await expect(three().map(a.next).map(b.peek).collect()).rejects.toThrow(/not certain/)
    expect(
      await three()
        .map(() => a.next())
        .map(() => a.peek())
        .collect(),
    ).toEqual([1, 2, 3])
    expect(
      await three()
        .map(() => a.next())
        .map(() => b.peek())
        .collect(),
    ).toEqual([0, 0, 0])
    let n = 0
    const [next, peek] = [() => ++n, () => n]
    expect(await three().map(next).map(peek).collect()).toEqual([1, 2, 3])
  })

  test('and the functions of a factory that its module can call only once share its variable', async () => {
    // The test runner would wrap the module in a function.
    const counters: typeof Factories = createRequire(import.meta.url)('./counter-factories.ts')
    const run = ({ inc, get }) =>
      three()
        .map(() => inc() + get())
        .collect()
    expect(await run(counters.once)).toEqual([2, 4, 6])
    expect(await run(counters.onceInMain)).toEqual([2, 4, 6])
    for (const each of [counters.twice, counters.inLoop, counters.fromExported, counters.throughHelper])
      await expect(Promise.try(run, each)).rejects.toThrow(/not certain/)
  })

  test('in the rounds of a loop that calls a factory', async () => {
    const steps = []
    for (const isLast of [false, true]) {
      const { next, peek } = makeCounter()
      steps.push(isLast ? () => peek() : () => next())
      expect(
        await three()
          .map(() => next())
          .map(() => peek())
          .collect(),
      ).toEqual([1, 2, 3])
    }
    expect(await three().map(steps[0]).map(steps[1]).collect()).toEqual([0, 0, 0])
  })

  test('and functions that two calls may have made in a loop are rejected, unless they share a cache', async () => {
    function counted(rdd) {
      let n = 0
      for (let i = 0; i < 2; i++) rdd = rdd.map(() => ++n)
      return rdd
    }
    await expect(counted(counted(three())).collect()).rejects.toThrow(/not certain.*in an object/)
    function inObject(rdd) {
      const state = { n: 0 }
      for (let i = 0; i < 2; i++) rdd = rdd.map(x => x + ++state.n)
      return rdd
    }
    expect(await inObject(inObject(three())).collect()).toEqual([7, 16, 25])
    function cached(rdd) {
      let factor
      for (let i = 0; i < 2; i++) rdd = rdd.map(x => x * (factor ??= Math.sqrt(4)))
      return rdd
    }
    expect(await cached(cached(three())).collect()).toEqual([16, 32, 48])
  })

  test('and an ambiguous case is rejected with the name of the variable', () => {
    const [{ next, peek }, { next: next2, peek: peek2 }] = [0, 1].map(makeCounter)
    expect(() => three().map(() => next() + next2() + peek() + peek2())).toThrow(/"next > n".*not certain/)
  })
})

test('static #private fields have the values of the program', async () => {
  class Prices {
    static #rate = 1
    static #extras = new Map()
    static #instance
    static set(rate, extra) {
      Prices.#rate = rate
      Prices.#extras.set('post', extra)
    }
    static get shared() {
      return (this.#instance ??= new Prices())
    }
    of(n) {
      return n * Prices.#rate + Prices.#extras.get('post') + this.tip
    }
  }
  Prices.set(10, 2)
  Prices.shared.tip = 0.5
  expect(
    await three()
      .map(n => Prices.shared.of(n))
      .collect(),
  ).toEqual([12.5, 22.5, 32.5])
})

test('a static #private field that `in` tests starts again with a warning, and the others are sent', async () => {
  class Brand {
    static #mark = 1
    static #rate = 1
    static set(rate) {
      Brand.#rate = rate
    }
    static of(value) {
      return #mark in value ? Brand.#mark * Brand.#rate : 0
    }
  }
  Brand.set(5)
  const warnings: string[] = []
  await using own = createLocal({ onWarning: text => warnings.push(text) })
  expect(
    await own
      .range(1)
      .map(() => [Brand.of(Brand), Brand.of({})])
      .first(),
  ).toEqual([5, 0])
  expect(warnings).toEqual([expect.stringContaining('Brand.#mark cannot be copied')])
})

test('a static #private field that the program has set is refused if it cannot be sent', async () => {
  class Prices {
    static #rate = 1
    static set(rate) {
      Prices.#rate = rate
    }
    static of(n) {
      return n * Prices.#rate * Number(process.env.NO_SUCH_FACTOR ?? 1)
    }
  }
  const prices = async () =>
    await three()
      .map(n => Prices.of(n))
      .collect()
  expect(await prices()).toEqual([1, 2, 3])
  Prices.set(2)
  await expect(prices()).rejects.toThrow(/the program has set Prices.#rate.*public static field/)
})

test('an accessor with a setter stays an accessor', async () => {
  const rounded = value => Math.round(value)
  let stored = 0
  const gauge = {
    get level() {
      return stored
    },
    set level(value) {
      stored = rounded(value)
    },
  }
  expect(
    await three()
      .map(n => ((gauge.level = n + 0.6), gauge.level))
      .collect(),
  ).toEqual([2, 3, 4])
})

describe('the check for mutation of captured values', () => {
  const warningsOf = fn => {
    const warnings = []
    createLocal({ onWarning: text => warnings.push(text) })
      .range(1)
      .map(fn)
    return warnings.join()
  }
  const [seen, totals, groups] = [[], { sum: 0 }, new Map()]
  const stats = { rows: mesh.accumulator(0), all: [mesh.accumulator(0)], ids: new Set() }

  test.each([
    ['seen', x => seen.push(x)],
    ['totals', x => (totals.sum += x)],
    ['totals', x => delete totals[x]],
    ['totals', x => Object.assign(totals, x)],
    ['groups', x => groups.get(x).push(x)],
    ['groups', x => groups.getOrInsert(x, 1)],
    ['groups', x => groups.getOrInsertComputed(x, () => []).push(x)],
    ['stats', x => stats.ids.add(x)],
  ])('warns about %s in %s', (name, fn) => {
    expect(warningsOf(fn)).toMatch(new RegExp(`test\\.ts:\\d+: modifying ${name} changes a copy`))
  })

  test.each([
    x => stats.rows.add(x),
    x => stats.all[x].add(x),
    x => [...seen].push(x),
    x => seen.includes(x),
    x => (process.exitCode = x),
  ])('does not warn about %s', fn => {
    expect(warningsOf(fn)).toBe('')
  })
})
