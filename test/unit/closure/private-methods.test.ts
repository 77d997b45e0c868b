import { expect, test } from 'vitest'
import { capture, deserializeClosure, encodeClosure } from '../../../src/closure/index.ts'
import { createLocal } from '../../../src/index.ts'

const runCopy = (fn: () => unknown): unknown => deserializeClosure(encodeClosure(capture(fn)))()

class Grid {
  data: number[] = []
  constructor(values: number[]) {
    this.#fill(values)
  }
  #fill(values: number[]): void {
    values.forEach(value => this.#add(value))
  }
  #add(value: number): void {
    this.data.push(value)
  }
  get(i: number): number | undefined {
    return this.data[i]
  }
}

class Price {
  cents: number
  constructor(cents: number) {
    this.cents = cents
  }
  get #euros(): number {
    return this.cents / 100
  }
  #format(): string {
    return `${this.#euros} €`
  }
  label(): string {
    return this.#format()
  }
  static labelOf(price: Price): string {
    return price.#format()
  }
}

class Discount extends Price {
  #format(): string {
    return 'less'
  }
  note(): string {
    return this.#format()
  }
}

test('an instance is copied if only its constructor calls its private methods', () => {
  const grid = new Grid([7, 8])
  expect(runCopy(() => [grid.get(1), new Grid([9]).get(0), grid instanceof Grid])).toEqual([8, 9, true])
})

test('a copied instance of an own class can call private methods and accessors', () => {
  class Offer extends Price {}
  const prices = [new Price(250), new Offer(100)]
  expect(runCopy(() => prices.map(price => [price.label(), Price.labelOf(price)]))).toEqual([
    ['2.5 €', '2.5 €'],
    ['1 €', '1 €'],
  ])
})

test('a private method does not override one of the same name in a base class', () => {
  expect(runCopy(() => [new Discount(100).label(), new Discount(100).note()])).toEqual(['1 €', 'less'])
  const discount = new Discount(100)
  expect(() => capture(() => discount)).toThrow(
    /instance of Discount, whose code needs the private method #format/,
  )
})

test('an instance is refused if `in` tests its private method', () => {
  class Token {
    #brand(): void {}
    static is(value: object): boolean {
      return #brand in value
    }
  }
  const token = new Token()
  expect(() => capture(() => Token.is(token))).toThrow(
    /instance of Token, whose code needs the private method #brand/,
  )
  expect(runCopy(() => [Token.is(new Token()), Token.is({})])).toEqual([true, false])
})

test('an instance with a private field is refused with the name of the field', () => {
  class Counter {
    #count = 0
    #step(): number {
      return ++this.#count
    }
    next(): number {
      return this.#step()
    }
  }
  const counter = new Counter()
  expect(() => capture(() => counter.next())).toThrow(
    /Counter, whose #private state cannot be copied \(#count\)/,
  )
})

test('rows keep a class unless its finished instances need a private method', async () => {
  await using mesh = createLocal()
  const grids = mesh.range(2).map(n => new Grid([n + 7]))
  expect((await grids.repartition(1).collect()).map(grid => grid.get(0))).toEqual([7, 8])
  expect(() => mesh.registerClass(Price)).toThrow(/Price need the private method #format.*make it public/)
})
