import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { complete } from '../../../src/cli/repl/assist/completion.ts'
import { Evaluator, prepare } from '../../../src/cli/repl/evaluator.ts'
import { count, createLocal, rank, udf } from '../../../src/index.ts'
import { globSync, readFileSync } from 'node:fs'
import { silentLogger } from '../../../src/base/index.ts'
import { Mesh } from '../../../src/node/index.ts'
import type { MeshAccess } from '../../../src/node/access/mesh-access.ts'

const FILES = [
  { name: 'books', type: 'directory' },
  { name: 'bread.txt', type: 'file' },
]
const local = createLocal()
const mesh = Object.assign(Object.create(local), {
  fs: { ls: async () => await Promise.resolve(FILES) },
}) as Mesh

const trapped: string[] = []

beforeAll(() => {
  const trap = { get boom() { throw new Error('a getter was run') }, plain: { deep: 1 }, proxy: new Proxy({}, new Proxy({}, { get: () => () => trapped.push('trap') })) } // prettier-ignore
  Object.assign(globalThis, { mesh, words: local.parallelize(['a']), trap })
})

afterAll(() => {
  for (const name of ['mesh', 'words', 'trap', 'value']) Reflect.deleteProperty(globalThis, name)
})

test.each<[line: string, matches: string[], part: string]>([
  ['mesh.paral', ['parallelize'], 'paral'],
  ['const x = await words.takeO', ['takeOrdered'], 'takeO'],
  ['mesh.range(4).map((n) => n * (n + 1)).sortB', ['sortBy', 'sortByKey'], 'sortB'],
  ['words.map(w => [w, 1]).reduceByK', ['reduceByKey', 'reduceByKeyLocally'], 'reduceByK'],
  ['words.count().to', [], 'to'],
  ['trap.plain.d', ['deep'], 'd'],
  ['trap.boom.x', [], 'x'],
  ['trap.proxy.x.', [], ''],
  ['[...wor', ['words'], 'wor'],
  [`'words.ta`, [], 'ta'],
  ['// words.ta', [], 'ta'],
  ['if (words.takeO', ['takeOrdered'], 'takeO'],
  ['(await words.collect()).toSo', ['toSorted'], 'toSo'],
  ['nothing.at', [], 'at'],
  ['wor', ['words'], 'wor'],
  ["mesh.textFile('/b", ['/books/', '/bread.txt'], '/b'],
  ["mesh.textFile('/bo", ['/books/'], '/bo'],
])('Tab offers the expected completions for %s', async (line, matches, part) => {
  expect(await complete(line, mesh)).toEqual([matches, part])
  expect(trapped).toEqual([])
})

describe('by the type of the expression', () => {
  const context = createLocal({ files: { '/sales.csv': 'shop,cents,the day\nOslo,1,2\n' } })
  const calls: unknown[] = []
  const given = { context, count, rank, udf, calls }
  const variables = {
    sales: `context.read.csv('/sales.csv')`,
    shops: `context.parallelize([{ shop: 'Oslo', country: 'NO' }]).toDF()`,
    lengths: `context.parallelize(['a']).map(word => ({ word, n: word.length })).toDF()`,
    groups: `sales.groupBy('shop')`,
  }
  const run = (code: string): Promise<unknown> => new Evaluator().run(prepare(code, 'typed'))

  beforeAll(async () => {
    Object.assign(globalThis, given)
    for (const [name, code] of Object.entries(variables)) await run(`const ${name} = ${code}`)
    await run(`lengths = lengths.withColumns(e => ({ twice: e.n.mul(2) }))`)
  })

  afterAll(async () => {
    for (const name of Object.keys({ ...given, ...variables })) Reflect.deleteProperty(globalThis, name)
    await context.close()
  })

  test.each([
    [`sales.groupBy('shop').pi`, 'pivot'],
    [`sales.groupBy('shop').pivot('a', [')']).ag`, 'agg'],
    [`sales.select('shop').withC`, 'withColumns'],
    [`sales\n  // A comment.\n  .cache()\n  .sho`, 'show'],
    ['sales.rdd.reduceByKeyL', 'reduceByKeyLocally'],
    ['context.read.', 'csv json parquet postgres table'],
    [`context.read.table('t').dropD`, 'dropDuplicates'],
    ['sales.select(e => e.', 'cents shop'],
    ['sales.select((c: any) => ({ a: c.cents!.add(c.s', 'shop'],
    ['sales.where(e => e.cents.gt(1).betw', 'between'],
    ['sales.where(({ cents }) => cents.isNotNu', 'isNotNull'],
    ['sales.select(e => { const a = e.shop; return a.upp', 'upper'],
    ['sales.select(e => ({ a: wide ? e.', 'cents shop'],
    ['sales.select(e => ({ a: sql`ln(${e.', 'cents shop'],
    ['sales.agg(() => ({ n: count().mul', 'mul'],
    ['sales.select(e => ({ n: rank().', 'over'],
    [`sales.select(e => ({ n: udf('INTEGER', f)(e.cents).mul`, 'mul'],
    [`sales.groupBy('shop').agg(e => ({ n: e.`, 'cents shop'],
    [`groups.agg(e => ({ total: e.cents.sum() })).orderBy(e => e.`, 'shop total'],
    [`sales.withColumns(e => (calls.push(1), { a: 1 })).limit(calls.push(2)).where(e => e.c`, 'cents'],
    [
      `sales.withColumns(e => ({ a: e.cents })).drop('cents').rename({ shop: 'city' }).where(e => e.`,
      'a city',
    ],
    [`sales.join(shops, 'shop').where(e => e.`, 'cents country shop'],
    [`sales.join(shops, (a, b) => a.shop.eq(b.`, 'country shop'],
    [`const few = sales.select('cents')\nfew.where(e => e.`, 'cents'],
    [`context.read.csv('/sales.csv').where(e => e.`, 'cents shop'],
    [`context.read.csv('/missing.csv').where(e => e.`, ''],
    [`context.sql('select 1 as one').toDF().where(e => e.`, 'one'],
    ['lengths.where(e => e.', 'n twice word'],
    ['sales.rdd.map(row => row.', 'cents shop'],
    ['(await sales.first()).', 'cents shop'],
    ['[1].map(sales => sales.sel', ''],
  ])('%j offers "%s"', async (code, names) => {
    const [matches] = await complete(code, undefined)
    expect(matches.join(' ')).toBe(names)
    expect(calls).toEqual([])
  })
})

test('Tab offers only members of the public API', async () => {
  const reference = globSync(`${import.meta.dirname}/../../../docs/reference/api/*.md`)
    .map(page => readFileSync(page, 'utf8'))
    .join('\n')
  const all = {
    Mesh: new Mesh(new Proxy({} as MeshAccess, { get: () => () => ({}) }), silentLogger),
    RDD: local.range(1),
    Broadcast: local.broadcast(1),
    Accumulator: local.accumulator(0),
  }
  for (const [type, value] of Object.entries(all)) {
    Object.assign(globalThis, { value })
    const [offered] = await complete('value.', mesh)
    expect(offered.length).toBeGreaterThan(1)
    expect(
      offered.filter(name => !new RegExp(`^### .${type}\\.${name}\\b`, 'm').test(reference)),
      type,
    ).toEqual([])
  }
})

test('path completion offers nothing and does not throw when the mesh is unreachable', async () => {
  const silent = { fs: { ls: () => Promise.reject(new Error('gone')) } } as unknown as Mesh
  expect(await complete('mesh.textFile("/b', silent)).toEqual([[], '/b'])
})
