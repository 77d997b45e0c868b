import { describe, expect, test, vi } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** Classes that keep their instances' methods without `registerClass()`. */

const RATES = { eur: 1, usd: 2 }

class Money {
  static readonly ZERO = new Money(0, 'eur')
  amount: number
  currency: keyof typeof RATES
  constructor(amount: number, currency: keyof typeof RATES) {
    this.amount = amount
    this.currency = currency
  }
  get euros(): number {
    return this.amount / RATES[this.currency]
  }
  plus(other: Money): Money {
    return new Money(this.euros + other.euros, 'eur')
  }
}

class Refund extends Money {
  override get euros(): number {
    return -super.euros
  }
}

function local() {
  const warnings: string[] = []
  return { mesh: createLocal({ onWarning: text => warnings.push(text) }), warnings }
}

test('the instances that functions create keep their classes in shuffles and results', async () => {
  const { mesh, warnings } = local()
  const payments = mesh.range(1, 5).map(n => (n === 4 ? new Refund(2, 'usd') : new Money(2 * n, 'usd')))
  const shuffled = payments.repartition(3)
  expect(await shuffled.map(each => each.euros).sum()).toBe(5)
  expect(await shuffled.filter(each => each instanceof Refund && each instanceof Money).count()).toBe(1)
  expect(await shuffled.reduce((a, b) => a.plus(b))).toStrictEqual(new Money(5, 'eur'))
  expect(warnings).toEqual([])
})

test('so do those of parallelize, of a broadcast, and of a checkpoint whose reader names no class', async () => {
  const { mesh, warnings } = local()
  const limit = mesh.broadcast(new Money(3, 'usd'))
  expect(
    await mesh
      .range(1)
      .map(() => limit.value instanceof Money)
      .first(),
  ).toBe(true)
  const given = mesh.parallelize(new Set([new Refund(8, 'usd')]).values())
  expect(await given.map(each => [each.euros, each instanceof Refund]).first()).toEqual([-4, true])
  const kept = mesh.range(1).map(() => new Money(6, 'usd'))
  await kept.localCheckpoint()
  expect(await kept.map(each => each.euros).first()).toBe(3)
  expect(warnings).toEqual([])
})

test('a class gets the current values of its variables in each action', async () => {
  const { mesh } = local()
  let rate = 1
  class Taxed {
    get total(): number {
      return 10 * rate
    }
  }
  const totals = mesh
    .range(1)
    .map(() => new Taxed())
    .repartition(2)
    .map(each => each.total)
  expect(await totals.collect()).toEqual([10])
  rate = 2
  expect(await totals.collect()).toEqual([20])
})

test('a job is refused if a class has changed since its rows or broadcasts were stored', async () => {
  const { mesh } = local()
  const tax = { rate: 1 }
  class Taxed {
    net = 10
    get total(): number {
      return this.net * tax.rate
    }
  }
  const made = () => mesh.range(1).map(() => new Taxed())
  const shared = mesh.broadcast(new Taxed())
  const [cached, kept, saved] = [made().cache(), made(), made()]
  await Promise.all([cached.count(), kept.localCheckpoint(), saved.checkpoint()])
  const stored = [mesh.parallelize([new Taxed()]), mesh.range(1).map(() => shared.value), cached, kept, saved]
  for (const rows of stored) expect(await rows.map(each => each.total).first()).toBe(10)
  tax.rate = 2
  for (const rows of stored)
    for (const fn of [(each: Taxed): unknown => each.total, (each: Taxed) => each instanceof Taxed])
      await expect(rows.map(fn).first()).rejects.toThrow(
        /the class Taxed, or a value that it uses, has changed/,
      )
  const again = mesh.parallelize([new Taxed()])
  expect(await again.map(each => [each.total, each instanceof Taxed]).first()).toEqual([20, true])
})

test('a class may change between jobs that read a cache which was made without it', async () => {
  const { mesh } = local()
  let weight = 0
  class Model {
    of(money: Money): number {
      return money.euros * weight
    }
  }
  const data = mesh
    .range(1)
    .map(() => new Money(2, 'usd'))
    .cache()
  for (weight of [1, 2, 3]) expect(await data.map(each => new Model().of(each)).sum()).toBe(weight)
})

test('a plan carries only the classes that its lineage reaches', async () => {
  const { mesh } = local()
  const run = vi.spyOn(mesh.runner, 'run')
  const sentFor = async (rdd: { count(): Promise<number> }) => {
    await rdd.count()
    return run.mock.lastCall![0].classes?.map(({ id }) => id.split('#')[0])
  }
  const token = 'secret'
  class Signer {
    sign(): string {
      return token
    }
  }
  expect(await sentFor(mesh.parallelize([new Signer()]))).toEqual(['Signer'])
  expect(await sentFor(mesh.range(1).map(n => n + 1))).toBeUndefined()

  const made = () => mesh.range(1).map(() => new Refund(1, 'eur'))
  const [cached, kept, saved] = [made().cache(), made(), made()]
  await Promise.all([cached.count(), kept.localCheckpoint(), saved.checkpoint()])
  await made().saveAsObjectFile('/refunds')
  const shared = mesh.broadcast(new Refund(1, 'eur'))
  for (const rdd of [
    made(),
    cached,
    kept,
    saved,
    mesh.objectFile('/refunds'),
    mesh.parallelize([new Refund(1, 'eur')]),
    await mesh.fromAsync([new Refund(1, 'eur')]),
    mesh.range(1).map(() => shared.value),
  ])
    expect(await sentFor(rdd)).toEqual(['Money', 'Refund'])
})

test('an instance that is reused for the next row is copied', async () => {
  class Tally {
    n = 0
    next(): this {
      this.n++
      return this
    }
  }
  const one = local().mesh.range(1)
  const yielded = one.flatMap(function* () {
    const tally = new Tally()
    for (let i = 0; i < 3; i++) yield tally.next()
  })
  const returned = one.flatMap(() => {
    const tally = new Tally()
    return [0, 1, 2].values().map(() => tally.next())
  })
  for (const rows of [yielded, returned])
    expect(
      await rows
        .repartition(1)
        .map(each => each.n)
        .collect(),
    ).toEqual([1, 2, 3])
})

test('a class that changes or shares state stays part of its job', async () => {
  const { mesh, warnings } = local()
  class Numbered {
    static count = 0
    id = ++Numbered.count
  }
  const ids = mesh.range(1).map(() => new Numbered().id)
  expect([await ids.first(), await ids.first(), Numbered.count]).toEqual([1, 1, 0])
  const OPEN = { name: 'open' }
  class Ticket {
    state = OPEN
  }
  const tickets = mesh.range(1).map(() => ({ ticket: new Ticket(), state: OPEN }))
  expect(await tickets.map(({ ticket, state }) => ticket.state === state).first()).toBe(true)
  expect(warnings).toEqual([])
  await tickets.collect()
  expect(warnings).toEqual([expect.stringMatching(/instances of Ticket lose their class/)])
})

describe('instances that lose their class', () => {
  class Price {
    #cents: number
    unit = 'EUR'
    constructor(cents: number) {
      this.#cents = cents
    }
    get euros(): number {
      return this.#cents / 100
    }
  }
  class Serial {
    static count = 0
    id = ++Serial.count
    get label(): string {
      return `#${this.id}`
    }
  }
  const { mesh } = local()
  const given = () => mesh.parallelize([new Price(100)], 1)
  const pairs = (own = mesh) => own.range(0, 2, 1, 2).map(n => [0, new Price(100 * n)] as [number, Price])

  test.each<[string, () => Promise<unknown>]>([
    [
      'in parallelize',
      () =>
        given()
          .map(price => price.euros)
          .collect(),
    ],
    [
      'behind a filter',
      () =>
        given()
          .filter(({ unit }) => unit === 'EUR')
          .map(({ euros }) => euros)
          .collect(),
    ],
    [
      'in an action',
      () =>
        given().aggregate(
          0,
          (sum, price) => sum + price.euros,
          (a, b) => a + b,
        ),
    ],
    [
      'in a shuffle',
      () =>
        pairs()
          .repartition(1)
          .filter(([, price]) => price instanceof Price)
          .count(),
    ],
    [
      'in a reduction',
      () =>
        pairs()
          .reduceByKey((a, b) => new Price(100 * (a.euros + b.euros)))
          .count(),
    ],
    [
      'in a group',
      () =>
        pairs()
          .groupByKey()
          .mapValues(all => all.map(each => each.euros))
          .collect(),
    ],
    [
      'in a join',
      () =>
        pairs()
          .join(pairs())
          .map(([, [left]]) => left.euros)
          .collect(),
    ],
    [
      'in a loop',
      () =>
        pairs()
          .repartition(1)
          .mapPartitions(function* (rows) {
            for (const [, price] of rows) yield price.euros
          })
          .collect(),
    ],
  ])('%s are refused if the next function needs it', async (_, run) => {
    await expect(run()).rejects.toMatchObject({
      code: 'CLOSURE_REFUSED',
      message: expect.stringMatching(/instances of Price lose their class.*(getter euros|instanceof Price)/),
    })
  })

  test('run if functions read their fields, or make new instances', async () => {
    const shuffled = pairs()
      .filter(([, price]) => price.euros > 0)
      .repartition(1)
      .values()
    expect(await shuffled.map(price => price.unit).collect()).toEqual(['EUR'])
    expect(await shuffled.map(price => new Price(price.unit.length).euros).collect()).toEqual([0.03])
    expect(
      await shuffled
        .map(() => new Price(5))
        .map(price => price.euros)
        .collect(),
    ).toEqual([0.05])
    const reassigned = shuffled.map(price => ((price = new Price(5)), price.euros))
    expect(await reassigned.collect()).toEqual([0.05])
  })

  test('run after either remedy', async () => {
    const plain = pairs()
      .mapValues(({ euros }) => ({ euros }))
      .repartition(1)
    expect(await plain.map(([, price]) => price.euros).sum()).toBe(1)
    const own = local().mesh
    const labels = () =>
      own
        .parallelize([new Serial()])
        .map(each => each.label)
        .collect()
    await expect(labels()).rejects.toThrow('getter label')
    own.registerClass(Serial)
    expect(await labels()).toEqual(['#2'])
  })
})

describe('an instance as a zero value', () => {
  interface Total {
    sum: number
    add(n: number): Total
  }
  const add = (total: Total, n: number) => total.add(n)
  const merge = (a: Total, b: Total) => a.add(b.sum)
  type Local = ReturnType<typeof createLocal>
  const numbers = (mesh: Local) => mesh.range(1, 5, 1, 2)

  test.each<[string, (mesh: Local, zero: Total) => Promise<Total>]>([
    ['aggregate', (mesh, zero) => numbers(mesh).aggregate(zero, add, merge)],
    ['treeAggregate', (mesh, zero) => numbers(mesh).treeAggregate(zero, add, merge)],
    [
      'aggregateByKey',
      (mesh, zero) =>
        numbers(mesh)
          .keyBy(() => 0)
          .aggregateByKey(zero, add, merge)
          .values()
          .first(),
    ],
  ])('of %s keeps its class, or is refused until that is registered', async (name, total) => {
    class Sum {
      sum = 0
      add(n: number): this {
        this.sum += n
        return this
      }
    }
    class Counted extends Sum {
      static made = 0
      id = Counted.made++
    }
    const { mesh, warnings } = local()
    expect(await total(mesh, new Sum())).toStrictEqual(new Sum().add(10))
    await expect(async () => await total(mesh, new Counted())).rejects.toMatchObject({
      code: 'VALUE_REFUSED',
      message: expect.stringMatching(`^${name}\\(\\): .* Counted, .*mesh.registerClass\\(Counted\\)`),
    })
    mesh.registerClass(Counted)
    expect(await total(mesh, new Counted())).toSatisfy(each => each instanceof Counted && each.sum === 10)
    expect(warnings).toEqual([])
  })

  test('keeps its getters inside other data', async () => {
    const { mesh } = local()
    class Rate {
      cents = 200
      get euros(): number {
        return this.cents / 100
      }
    }
    const zero = { rate: new Rate(), sum: 0 }
    const { sum } = await numbers(mesh).aggregate(
      zero,
      ({ rate, sum }, n) => ({ rate, sum: sum + n * rate.euros }),
      (a, b) => ({ ...a, sum: a.sum + b.sum }),
    )
    expect(sum).toBe(20)
  })

  test('is refused with another remedy if registerClass() cannot help', async () => {
    class Tally extends Map<number, number> {
      get total(): number {
        return this.size
      }
    }
    const folded = local()
      .mesh.emptyRDD<Tally>()
      .fold(new Tally(), a => a)
    await expect(folded).rejects.toThrow(/instance of Tally, .*; use plain data/)
  })

  test('may lose a class that has only data, unless a function could test it', async () => {
    class Totals {
      static made = 0
      id = Totals.made++
      sum = 0
    }
    const { mesh, warnings } = local()
    const plus = (a: Totals, b: Totals | number): Totals => ({
      id: a.id,
      sum: a.sum + (typeof b === 'number' ? b : b.sum),
    })
    expect((await numbers(mesh).aggregate(new Totals(), plus, plus)).sum).toBe(10)
    expect(warnings).toEqual([])
    const tested = numbers(mesh).aggregate(
      new Totals(),
      (a, n) => (a instanceof Totals ? plus(a, n) : a),
      plus,
    )
    await expect(tested).rejects.toThrow('mesh.registerClass(Totals)')
  })
})

test('a refused broadcast speaks of the value', () => {
  const { mesh } = local()
  expect(() => mesh.broadcast(new WeakMap())).toThrow('broadcast(): cannot serialize the value: ')
  expect(() => mesh.broadcast({ seen: new WeakMap() })).toThrow(/cannot serialize "\.?seen" of the value: /)
})

test('a row with its constructor in a field is refused, and registerClass() is said not to help', async () => {
  class Exact {
    digits = [1]
    constructor() {
      this.constructor = Exact
    }
  }
  const { mesh } = local()
  mesh.registerClass(Exact)
  const rows = mesh.range(1).map(() => new Exact())
  await expect(rows.collect()).rejects.toThrow(/such as a text; registerClass\(\) does not help/)
})
