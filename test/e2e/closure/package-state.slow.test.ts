import lodash from 'lodash'
import { Matrix, SymmetricMatrix } from 'ml-matrix'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { captureJob } from '../../../src/closure/index.ts'
import { everywhereCalls } from '../../../src/closure/modules/everywhere.ts'
import { attach, type Mesh } from '../../../src/node/index.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

/** What only workers with their own copy of a package can show. */

const folder = new PackageFolder()
afterAll(() => folder[Symbol.dispose]())
const cluster = useCluster(1)

type Options = Partial<Parameters<typeof attach>[0]>

async function connect(options: Options = {}): Promise<Mesh> {
  const peers = cluster()
    .running()
    .flatMap(({ addresses }) => addresses)
  return await attach({ peers, meshKey: cluster().key, timeoutMs: 20_000, ...options })
}

describe('a zero value', () => {
  test("keeps a package's class, also in the partial results", async () => {
    const warnings: string[] = []
    await using mesh = await connect({ onWarning: text => warnings.push(text) })
    const numbers = mesh.range(1, 10, 1, 9)
    const add = (sum: Matrix, term: number | Matrix): Matrix => sum.add(term)
    const results = [
      await numbers.aggregate(Matrix.zeros(2, 2), add, add),
      await numbers.treeAggregate(Matrix.zeros(2, 2), add, add),
      await numbers
        .keyBy(() => 0)
        .aggregateByKey(Matrix.zeros(2, 2), add, add)
        .values()
        .first(),
      await (await numbers.detached().aggregate(Matrix.zeros(2, 2), add, add)).result(),
    ]
    expect(results.map(each => each instanceof Matrix && each.sum())).toEqual([180, 180, 180, 180])
    expect(warnings).toEqual([])
  })

  test("keeps the program's class, which no function names, with a package's instance in it", async () => {
    class Moments {
      sums = Matrix.zeros(1, 2)
      add(x: number): this {
        this.sums.add([[x, x * x]])
        return this
      }
      merge(other: Moments): this {
        this.sums.add(other.sums)
        return this
      }
    }
    await using mesh = await connect()
    const moments = await mesh.range(1, 4, 1, 3).aggregate(
      new Moments(),
      (all, x) => all.add(x),
      (a, b) => a.merge(b),
    )
    expect(moments).toStrictEqual(new Moments().add(1).add(2).add(3))
  })

  test("keeps the program's class in a job without partitions that is detached", async () => {
    class Empty {
      merge(): this {
        return this
      }
    }
    await using mesh = await connect()
    const none = mesh.emptyRDD<Empty>()
    const job = await none.detached().fold(new Empty(), a => a.merge())
    expect(await job.result()).toBeInstanceOf(Empty)
  })

  test("is refused if a package's class has private state, or may get some in a task", async () => {
    folder.install(
      'lazy',
      {},
      {
        'index.js': `const sizes = new WeakMap()
          exports.Bag = class Bag { grow() { sizes.set(this, this.size + 1); return this } get size() { return sizes.get(this) ?? 0 } }`,
      },
    )
    const { Bag } = await folder.program<{ Bag: new () => object }>('bag.mjs', `export { Bag } from 'lazy'`)
    await using mesh = await connect()
    for (const zero of [new SymmetricMatrix(2), new Bag()])
      await expect(mesh.parallelize<object>([]).fold(zero, a => a)).rejects.toMatchObject({
        code: 'VALUE_REFUSED',
        message: expect.stringMatching(`instance of ${zero.constructor.name}, .*; use plain data`),
      })
  })
})

describe("a static field of a package's class", () => {
  const SOURCE = `
    class Base { static scale = 1; double() { Base.scale *= 2; return this } get scale() { return Base.scale } }
    exports.Length = class Length extends Base {
      static unit = 'm'
      static #digits = 0
      static factors = new Map()
      static hook = text => text
      static made = 0
      static calls = 0
      static isReady = false
      static labels = new Map()
      constructor(n) { super(); this.n = n; this.id = Length.made++ }
      static count() { return Length.made }
      useFeet() { this.constructor.unit = 'ft'; return this }
      precise() { Length.#digits = 2; return this }
      define(name, factor) { Length.factors.set(name, factor); return this }
      use(hook) { Length.hook = hook; return this }
      forget() { Length.labels.clear() }
      format() {
        Length.calls++
        if (!Length.isReady) Length.isReady = true
        if (!Length.labels.has(Length.unit)) Length.labels.set(Length.unit, ' ' + Length.unit)
        const n = this.n * this.scale * (Length.factors.get('m') ?? 1)
        return Length.hook(n.toFixed(Length.#digits) + Length.labels.get(Length.unit))
      }
    }
    function Old(n) { this.n = n }
    Old.prototype.useFeet = function () { Old.unit = 'ft'; return this }
    Old.prototype.format = function () { return this.n + ' ' + (Old.unit || 'm') }
    exports.Old = Old`
  const SHOAL = JSON.stringify(new URL('../../../src/closure/index.ts', import.meta.url).href)
  let programs = 0

  /** Runs a function's body, which has a copy of the package to itself. */
  async function run(body: string, options?: Options): Promise<unknown> {
    const name = `units${programs++}`
    folder.install(name, {}, { 'index.js': SOURCE })
    const { main } = await folder.program<{ main: (mesh: Mesh) => Promise<unknown> }>(
      `${name}.mjs`,
      `import { Length, Old } from '${name}'; import { everywhere } from ${SHOAL}
      export async function main(mesh) { const inTask = f => mesh.range(1).map(f).first(); ${body} }`,
    )
    await using mesh = await connect(options)
    return await main(mesh)
  }

  const FORMAT = 'return inTask(() => value.format())'

  test.each([
    ['Length.unit', `const value = new Length(3).useFeet(); ${FORMAT}`],
    ['Length.#digits', `const value = new Length(3).precise(); ${FORMAT}`],
    ['Length.factors', `const value = new Length(3).define('m', 2); ${FORMAT}`],
    ['Length.hook', `const value = new Length(3).use(text => text + '!'); ${FORMAT}`],
    ['Base.scale', `const value = new Length(3).double(); ${FORMAT}`],
    ['Old.unit', `const value = new Old(3).useFeet(); ${FORMAT}`],
    ['Length.unit', `const used = new Length(1).useFeet(); return inTask(() => new Length(3).format())`],
    [
      'Length.unit',
      `const shared = mesh.broadcast(new Length(3)), used = shared.value.useFeet()
      return inTask(() => shared.value.format())`,
    ],
  ])('fails the job if the program has changed %s: %#', async (field, body) => {
    await expect(run(body)).rejects.toMatchObject({
      code: 'CLOSURE_REFUSED',
      message: expect.stringMatching(`${field} of units\\d+ .*everywhere`),
    })
  })

  test('may be a counter, a cache or a flag for lazy work', async () => {
    expect(await run(`const value = new Length(3), text = value.format(); ${FORMAT}`)).toBe('3 m')
  })

  test('is no concern in lodash, one of whose functions assigns all fields of a new copy', () => {
    const fn = (): number => lodash([1, 2]).sum()
    expect(captureJob([{ fn, options: {} }], {}, []).modules?.workers.statics).toBeUndefined()
  })

  test('may be changed by the tasks of an earlier job', async () => {
    const body = `const value = new Length(3), f = () => value.useFeet().format(), all = []
      for (let i = 0; i < 4; i++) all.push(await inTask(f))
      return all`
    expect(await run(body)).toEqual(Array(4).fill('3 ft'))
  })

  test("is not compared with `modules: 'import'`", async () => {
    const body = `const value = new Length(3).useFeet(); return inTask(() => value.n)`
    expect(await run(body, { runtimeEnv: { modules: 'import' } })).toBe(3)
  })

  test('is the same on workers if everywhere() changes it', async () => {
    // Later jobs of this process would run the call too.
    onTestFinished(() => void everywhereCalls.pop())
    const body = `const value = new Length(3); everywhere(() => value.useFeet()); ${FORMAT}`
    expect(await run(body)).toBe('3 ft')
  })
})
