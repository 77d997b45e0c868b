import { assert, integer, property } from 'fast-check'
import { describe, expect, test } from 'vitest'
import { ClassRegistry } from '../../../../src/rdd/plan/class-registry.ts'
import { deserializeClosure } from '../../../../src/closure/index.ts'
import { declareClass, decodeRows, encodeRows } from '../../../../src/rows/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'

class Point {
  x: number
  y: number
  #secret = 1
  constructor(x: number, y: number) {
    this.x = x
    this.y = y
  }
  secret(): number {
    return this.#secret
  }
}

class Vector {
  x: number
  next: Vector | undefined
  constructor(x: number) {
    this.x = x
  }
  plus(other: Vector): Vector {
    return new Vector(this.x + other.x)
  }
}

class Labelled extends Vector {
  label = 'none'
  shout(): string {
    return `${this.label}!${this.x}`
  }
}

describe('declared classes', () => {
  test('a row stored by another build of a class is decoded by class name, unless the name is ambiguous', () => {
    const registry = new ClassRegistry()
    registry.add(Vector, {})
    const [{ id }] = registry.classes
    const stored = Buffer.from(encodeRows([new Vector(1)]))
    stored.write('Vector#0123456789abcdef', stored.indexOf(id))
    expect(decodeRows(new Uint8Array(stored))[0]).toBeInstanceOf(Vector)
    registry.add(
      class Vector {
        y = 0
      },
      {},
    )
    expect(decodeRows(new Uint8Array(stored))).toStrictEqual([{ x: 1, next: undefined }])
  })

  test('the error for a method that a shuffled row has lost suggests registerClass', async () => {
    class Counted {
      static made = 0
      serial = Counted.made++
      plus(): Counted {
        return new Counted()
      }
    }
    const sums = createLocal({ onWarning() {} })
      .range(0, 6, 1, 2)
      .map(n => [n % 2, new Counted()] as const)
      .reduceByKey(a => a.plus())
    await expect(sums.mapValues(sum => sum.plus().serial).collect()).rejects.toThrow(
      /plus is not a function.*registerClass/,
    )
    const typo = createLocal()
      .range(3)
      .map(n => (n as unknown as { half: () => number }).half())
    await expect(typo.collect()).rejects.toThrow(/half is not a function, at/)
  })

  test('instances keep their class through the row codec, also when nested or cyclic', () => {
    const { ids } = new ClassRegistry()
    expect(ids.size).toBe(0)
    createLocal().registerClass(Vector, Labelled)
    const labelled = Object.assign(new Labelled(2), { label: 'two' })
    const ring = new Vector(1)
    ring.next = ring
    const rows = [new Vector(1), labelled, { inside: [new Vector(3)] }, new Map([['k', labelled]]), ring]
    const [vector, second, third, fourth, cycle] = decodeRows(encodeRows(rows)) as [
      Vector,
      Labelled,
      { inside: Vector[] },
      Map<string, Labelled>,
      Vector,
    ]
    expect(vector).toBeInstanceOf(Vector)
    expect(vector.plus(vector).x).toBe(2)
    expect(second.shout()).toBe('two!2')
    expect(Object.getPrototypeOf(second)).toBe(Labelled.prototype)
    expect(third.inside[0]).toBeInstanceOf(Vector)
    expect(fourth.get('k')).toBeInstanceOf(Labelled)
    expect(cycle.next).toBe(cycle)
    expect(cycle).toBeInstanceOf(Vector)
  })

  test('instances mixed with plain objects round-trip and re-encode to the same bytes', async () => {
    createLocal().registerClass(Vector)
    await assert(
      property(integer({ min: 0, max: 300 }), count => {
        const rows = Array.from({ length: count }, (_, i) => (i % 3 === 0 ? { x: i } : new Vector(i)))
        const bytes = encodeRows(rows)
        const back = decodeRows(bytes)
        expect(back.map(row => row instanceof Vector)).toEqual(rows.map(row => row instanceof Vector))
        expect(encodeRows(back)).toEqual(bytes)
      }),
    )
  })

  test('an unknown class id is decoded as a plain object', () => {
    class Known {
      a = 1
    }
    declareClass('Known#1', Known)
    const bytes = encodeRows([new Known()])
    const unknown = Buffer.from(bytes)
    unknown.write('Knowm#1', unknown.indexOf('Known#1'))
    const [row] = decodeRows(unknown)
    expect(Object.getPrototypeOf(row)).toBe(Object.prototype)
    expect(row).toEqual({ a: 1 })
  })

  test('instances keep their class through shuffles, sorts, spills and results', async () => {
    const mesh = createLocal({ memoryLimitBytes: 256 * 1024, onWarning() {} })
    const keyed = mesh.range(30_000, undefined, 1, 2).map(i => [i % 15_000, i] as const)
    // 7,500 keys exceed the memory of one task, so they spill.
    mesh.registerClass(Vector, Labelled)
    const vectors = keyed.mapValues(i => new Vector(i))
    const summed = vectors.reduceByKey((a, b) => a.plus(b))
    expect(await summed.map(([, sum]) => sum instanceof Vector).countByValue()).toEqual(
      new Map([[true, 15_000]]),
    )
    expect(await summed.map(([, { x }]) => x).sum()).toBe(449_985_000)
    const grouped = vectors.groupByKey().map(([, all]) => all.every(each => each instanceof Vector))
    expect(await grouped.countByValue()).toEqual(new Map([[true, 15_000]]))
    const sorted = await vectors
      .values()
      .sortBy(({ x }) => -x)
      .take(2)
    expect(sorted.map(each => [each instanceof Vector, each.x])).toEqual([
      [true, 29_999],
      [true, 29_998],
    ])
  })

  test('a class has the same id in every registry, and its closure deserializes to a copy', () => {
    const registry = new ClassRegistry()
    registry.add(Vector, {})
    const [{ id, closure }] = registry.classes as [{ id: string; closure: Uint8Array }]
    expect(id).toMatch(/^Vector#[0-9a-f]{16}$/)
    const copy = deserializeClosure(closure)
    expect(copy).not.toBe(Vector)
    const again = new ClassRegistry()
    again.add(Vector, {})
    expect(again.classes[0]!.id, 'the same class is the same id').toBe(id)
  })

  test('registerClass rejects classes with #private or native state', () => {
    const mesh = createLocal()
    class Bag extends Map<string, number> {}
    expect(() => mesh.registerClass(Point)).toThrow(
      expect.objectContaining({
        code: 'CLOSURE_REFUSED',
        message: expect.stringMatching(/registerClass\(\): .*Point have #private state/),
      }),
    )
    expect(() => mesh.registerClass(Bag)).toThrow(/native state, inherited from Map/)
  })
})
