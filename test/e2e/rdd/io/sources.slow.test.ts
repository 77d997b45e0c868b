import { appendFileSync, existsSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { LocalCluster } from '../../../support/cluster/local-cluster.ts'
import { PackageFolder } from '../../../support/closure/package-folder.ts'

test('a package installed only on the peers is used, and a peer without it is reported before tasks run', async () => {
  using folder = new PackageFolder()
  using installed = new PackageFolder()
  using bare = new PackageFolder()
  const manifest = { type: 'module', exports: { './late': './late.js' } }
  installed.install('coins', manifest, { 'late.js': 'export const twice = x => 2 * x' })
  const { late } = await folder.program<{ late: (x: number) => Promise<number> }>(
    'program.mjs',
    `export const late = async x => (await import('coins/late')).twice(x)`,
  )
  await using cluster = await LocalCluster.start(2, { packages: installed.directory })
  const mesh = await cluster.connect()
  expect(await mesh.range(4).mapAsync(late).collect()).toEqual([0, 2, 4, 6])

  const lacking = await cluster.add({ packages: bare.directory })
  await cluster.ready()
  const missing = {
    code: 'PACKAGE_MISSING',
    details: { package: 'coins', peer: lacking.id },
    message: expect.stringContaining(
      `peer p3 has no package "coins" in ${bare.directory} or above: npm install coins there, or start the peer with --packages DIR`,
    ),
  }
  // The leader checks only known executors, and a new peer becomes one within a second.
  await expect
    .poll(() => failureOf(mesh.range(100, undefined, 1, 50).mapAsync(late).sum()), { timeout: 30_000 })
    .toMatchObject(missing)
  const mark = join(folder.directory, 'ran')
  const marked = mesh.range(100, undefined, 1, 50).mapAsync(x => {
    appendFileSync(mark, 'x')
    return late(x)
  })
  expect(await failureOf(marked.sum())).toMatchObject(missing)
  expect(existsSync(mark), 'no task ran').toBe(false)
  expect(await mesh.range(10).count(), 'jobs without packages run').toBe(10)
})

test('local files and streams are uploaded for jobs, and deleted when their session closes', async () => {
  using local = new PackageFolder()
  const lines = Array.from({ length: 5_000 }, (_, i) => `line ${i}`)
  local.write('logs/a.txt', `${lines.slice(0, 3_000).join('\n')}\n`)
  writeFileSync(join(local.directory, 'logs/b.txt.gz'), gzipSync(`${lines.slice(3_000).join('\n')}\n`))
  local.write('logs/_hidden', 'not me\n')
  local.write('people.csv', 'name,age\n"Ann\nLee",3\nBob,4\n')
  local.write('rows.jsonl', '{"a":1}\n{"a":2}\n')
  const url = pathToFileURL(local.directory).href
  await using cluster = await LocalCluster.start(3)
  const [first] = cluster.peers
  const mesh = await cluster.connect(first)

  expect(await mesh.textFile(`${url}/logs`).collect()).toEqual(lines)
  expect(await mesh.textFile(`${url}/logs/{a,b}*`, 4).count()).toBe(5_000)
  expect(await mesh.textFile(`file:${relative(process.cwd(), local.directory)}/logs/a.txt`).count()).toBe(
    3_000,
  )
  expect(await mesh.csv(`${url}/people.csv`, { header: true, multiLine: true }).collect()).toEqual([
    { name: 'Ann\nLee', age: '3' },
    { name: 'Bob', age: '4' },
  ])
  expect(
    await mesh
      .jsonLines<{ a: number }>(`${url}/rows.jsonl`)
      .map(({ a }) => a)
      .collect(),
  ).toEqual([1, 2])
  expect(await mesh.wholeTextFiles(`${url}/rows.jsonl`).keys().collect()).toEqual([`${url}/rows.jsonl`])

  const stored = async (): Promise<number> => {
    const [folder] = await mesh.fs.ls('/.sessions')
    return folder === undefined ? 0 : (await mesh.fs.ls(folder.path)).length
  }
  const notes = ['one\ntwo', '', '"a\nb",3\n', 'last\n']
  for (const [index, note] of notes.entries()) local.write(`notes/${index}.txt`, note)
  writeFileSync(join(local.directory, 'notes/4.txt'), gzipSync('packed\n'))
  const alone = await stored()
  expect(await mesh.textFile(`${url}/notes`).collect()).toEqual([
    'one',
    'two',
    '"a',
    'b",3',
    'last',
    'packed',
  ])
  expect(await stored(), 'small files are stored together').toBe(alone + 1)
  expect(await mesh.csv(`${url}/notes/{0,2}.txt`, { multiLine: true }).collect()).toEqual([
    ['one'],
    ['two'],
    ['a\nb', '3'],
  ])
  expect(await mesh.wholeTextFiles(`${url}/notes`).values().collect()).toEqual([...notes, 'packed\n'])
  expect(await mesh.binaryFiles(`${url}/notes/3.txt`).values().collect()).toEqual([
    new TextEncoder().encode('last\n'),
  ])

  expect(await mesh.csv(`${url}/notes/2.txt`, { header: true }).explain()).toContain(
    'values separated by ","',
  )

  const before = await stored()
  expect(await mesh.textFile(`${url}/logs`).count()).toBe(5_000)
  expect(await stored(), 'the same version is stored once').toBe(before)
  local.write('logs/a.txt', 'new\n')
  expect(await mesh.textFile(`${url}/logs/a.txt`).collect()).toEqual(['new'])

  expect(await failureOf(mesh.textFile(`${url}/none.txt`).count())).toMatchObject({
    code: 'LOCAL_FILE',
    message: expect.stringContaining('none.txt'),
  })
  expect(await failureOf(mesh.textFile(`${url}/*.none`).count())).toMatchObject({ code: 'LOCAL_FILE' })
  expect(await failureOf(mesh.textFile(join(local.directory, 'rows.jsonl')).count())).toMatchObject({
    code: 'NOT_FOUND',
    message: expect.stringContaining(`read it as 'file://${local.directory}/rows.jsonl'`),
  })

  const streamed = await mesh.fromAsync(
    (async function* () {
      for (let i = 0; i < 200_000; i++) yield { id: i, text: `some text to take place ${i}` }
    })(),
    6,
  )
  expect(await streamed.map(({ id }) => id).sum()).toBe(19_999_900_000)

  // A class is created once per thread, so instanceof works across functions.
  class Money {
    cents: number
    constructor(cents: number) {
      this.cents = cents
    }
    plus(other: Money): Money {
      return new Money(this.cents + other.cents)
    }
  }
  const wallet = (): Promise<[number, Money][]> =>
    mesh
      .range(1_000, undefined, 1, 6)
      .map(i => [i % 3, new Money(i)] as const)
      .reduceByKey((a, b) => {
        if (!(a instanceof Money)) throw new Error('it lost its class')
        return a.plus(b)
      })
      .sortByKey()
      .collect() as Promise<[number, Money][]>
  const purses = await wallet()
  mesh.registerClass(Money)
  expect(await wallet()).toStrictEqual(purses)
  expect(purses.map(([, money]) => [money instanceof Money, money.cents])).toEqual([
    [true, 166_833],
    [true, 166_167],
    [true, 166_500],
  ])

  // The peer that the client is attached to dies: the files have another copy.
  const again = mesh.textFile(`${url}/logs/b.txt.gz`)
  expect(await again.count()).toBe(2_000)
  await first!.kill()
  expect(await streamed.map(({ id }) => id).sum()).toBe(19_999_900_000)
  expect(await again.count()).toBe(2_000)
  local.write('late.txt', 'late\n'.repeat(1_000))
  expect(await mesh.textFile(`${url}/late.txt`).count()).toBe(1_000)

  const other = await cluster.connect()
  expect(await other.fs.ls('/.sessions')).toHaveLength(1)
  await mesh.close()
  expect(await other.fs.ls('/.sessions')).toEqual([])
})

async function failureOf(work: Promise<unknown>): Promise<unknown> {
  try {
    return { value: await work }
  } catch (error) {
    return error
  }
}

test('workers get the classes of rows and broadcasts, and never two versions of one', async () => {
  await using cluster = await LocalCluster.start(1)
  const mesh = await cluster.connect()
  let rate = 1
  class Priced {
    net = 10
    get total(): number {
      return this.net * rate
    }
  }
  class Named {
    get name(): string {
      return 'fig'
    }
  }
  const rows = mesh.parallelize([new Priced()], 1)
  const shared = mesh.broadcast(new Named())
  expect(await rows.map(row => [row.total, shared.value.name]).collect()).toEqual([[10, 'fig']])
  rate = 2
  const facts = (row: Priced) => [row.total, row instanceof Priced]
  await expect(rows.map(facts).collect()).rejects.toMatchObject({ code: 'CLOSURE_REFUSED' })
  expect(await mesh.parallelize([new Priced()], 1).map(facts).collect()).toEqual([[20, true]])
})
