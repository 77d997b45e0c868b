// oxlint-disable typescript/no-extraneous-class -- only the identity of these classes matters
import { describe, expect, onTestFinished, test } from 'vitest'
import { capture, deserializeClosure, encodeClosure } from '../../../../src/closure/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal({ onWarning() {} })
const hidden = (object, name, value) => Object.defineProperty(object, name, { value })
const there = fn => mesh.range(1).map(fn).first()
const described = value => Object.getOwnPropertyDescriptor(value, 'extra')

const holders = {
  'a pair': () => [1, 2],
  'a long array': () => Array.from({ length: 100 }, String),
  'a map': () => new Map([[1, 2]]),
  'a set': () => new Set([1]),
  'a date': () => new Date(0),
  'a regular expression': () => /a/g,
  'an error': () => new RangeError('far'),
  'a typed array': () => Uint8Array.of(1),
}

describe.each(Object.entries(holders))('an extra property on %s', (_, make) => {
  const value = Object.assign(make(), { extra: [1] })
  const expected = { value: [1], enumerable: true }

  test('is serialized in closures and broadcasts', async () => {
    const shared = mesh.broadcast(value)
    expect(await there(() => [described(value), described(shared.value)])).toMatchObject([expected, expected])
  })

  test('is serialized in rows', async () => {
    const pairs = mesh.parallelize([make(), value], 1).keyBy(() => 1)
    const [[, [plain, extended]]] = await pairs.groupByKey().cache().collect()
    expect([described(plain), described(extended)]).toMatchObject([undefined, expected])
  })
})

test('a non-enumerable property stays non-enumerable after serialization', async () => {
  const values = [{ a: 1 }, () => 1, class {}, [1], new Error('e')].map(each => hidden(each, 'extra', 2))
  const shared = mesh.broadcast(values[0])
  const expected = { value: 2, enumerable: false }
  for (const each of await there(() => [...values, shared.value].map(described)))
    expect(each).toMatchObject(expected)
  const rows = await mesh.parallelize([{ a: 1 }, values[0]], 1).collect()
  expect(rows.map(described)).toMatchObject([undefined, expected])
})

test('rows keep regex match groups, error names and fields, and cycles through extra properties', async () => {
  class Missing extends Error {
    code = 404
    get name() {
      return 'Missing'
    }
  }
  const [match, error, list] = await there(() => {
    const cyclic = []
    cyclic.owner = { cyclic }
    return ['xa12'.match(/a(?<id>\d+)/), new Missing('gone'), cyclic]
  })
  expect([match.index, match.groups.id, String(error), error.code]).toEqual([1, '12', 'Missing: gone', 404])
  expect(list.owner.cyclic).toBe(list)
})

test('an object keeps its null prototype as a row and as the zero value of aggregate', async () => {
  const count = (counts, word) => Object.assign(counts, { [word]: (counts[word] ?? 0) + 1 })
  const counts = await mesh
    .parallelize(['constructor'], 1)
    .aggregate(Object.create(null), count, Object.assign)
  expect([Object.getPrototypeOf(counts), counts.constructor]).toEqual([null, 1])
})

test('a getter inherited from a plain object reads `this` from the inheriting object', async () => {
  const twice = x => 2 * x
  const priced = {
    get gross() {
      return twice(this.net)
    },
  }
  const item = Object.assign(Object.create(priced), { net: 2 })
  expect(await there(() => item.gross)).toBe(4)
})

test('an unserializable property of a row fails with an error that names it', async () => {
  await expect(there(() => Object.assign([1], { format: String }))).rejects.toThrow(
    /element's format is the function/,
  )
  await expect(there(() => hidden({}, 'format', String))).rejects.toThrow(/element's format is the function/)
})

describe('a class', () => {
  const makeClass = () =>
    class Price {
      static round = x => x
      static unit() {
        return 'a'
      }
      rate() {
        return 1
      }
      get net() {
        return 1
      }
    }

  test('is serialized with its current members, including replaced ones', async () => {
    const Price = makeClass()
    const rate = Reflect.get(Price.prototype, 'rate')
    Price.prototype.rate = function () {
      return rate.call(this) + 1
    }
    Price.round = x => x + 1
    Price.unit = () => 'b'
    Object.defineProperty(Price.prototype, 'net', {
      get() {
        return Price.round(this.rate())
      },
    })
    const use = () => [new Price().rate(), new Price().net, Price.unit(), Object.keys(Price.prototype)]
    expect(await there(use)).toEqual([2, 3, 'b', []])
  })

  test('is refused when a member was deleted', () => {
    const Price = makeClass()
    delete Price.prototype.rate
    expect(() => there(() => new Price())).toThrow(/"Price".*rate was deleted/)
  })
})

test('accessors that use only their object stay accessors, and so do stateful ones', async () => {
  const basket = {
    items: [],
    get size() {
      return this.items.length
    },
    set last(item) {
      this.items.push(item)
    },
  }
  expect(await there(() => ((basket.last = 'fig'), basket.size))).toBe(1)
  let n = 0
  const padded = count => String(count).padStart(2, '0')
  const ids = {
    get next() {
      return padded(++n)
    },
  }
  expect(await there(() => [ids.next, ids.next])).toEqual(['01', '02'])
  expect(n).toBe(0)
})

test('a replaced Math function is copied, or causes a warning if it cannot be', async () => {
  const warnings = []
  const mesh = createLocal({ onWarning: text => warnings.push(text) })
  const { round } = Math
  onTestFinished(() => void (Math.round = round))
  expect(
    await mesh
      .range(1)
      .map(() => round(1.5))
      .collect(),
  ).toEqual([2])
  const job = () =>
    mesh
      .range(1)
      .map(() => Math.abs(Math.round(-1.26)))
      .collect()
  Math.round = x => round(10 * x) / 10
  const rounded = Math.round
  const sent = encodeClosure(capture(() => Math.abs(Math.round(-1.26))))
  expect([await job(), warnings]).toEqual([[1.3], []])
  Math.round = round
  expect(deserializeClosure(sent)()).toBe(1.3)
  const seen = new WeakSet()
  Math.round = x => (seen.has({}) ? 0 : rounded(x))
  await job()
  expect(warnings.join()).toMatch(/replaced Math\.round/)
})

test('rows that lose their class cause one warning per class, unless the class is registered', async () => {
  class Bad extends Error {}
  class Point {
    static made = 0
    id = Point.made++
  }
  class Given {
    static made = 0
    id = Given.made++
  }
  class Declared {}
  const warnings = []
  const local = createLocal({ onWarning: text => warnings.push(/instances of (\w+) lose/.exec(text)?.[1]) })
  local.registerClass(Declared)
  const rows = local
    .range(4)
    .map(() => [new Bad(), new Point(), new Declared(), new TypeError('t'), new Map()])
  await rows.filter(([bad]) => bad instanceof Bad).count()
  expect(warnings).toEqual([])
  await rows.collect()
  await rows.cache().count()
  local.parallelize([new Given()])
  expect(new Set(warnings)).toEqual(new Set(['Bad', 'Given', 'Point']))
  expect(warnings).toHaveLength(3)
})
