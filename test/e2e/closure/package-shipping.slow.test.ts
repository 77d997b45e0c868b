import { appendFileSync, existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Matrix, SymmetricMatrix } from 'ml-matrix'
import { RandomForestClassifier } from 'ml-random-forest'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { attach, type Mesh } from '../../../src/node/index.ts'
import { BUNDLES } from '../../../src/node/packages/config.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

/** The peers' own packages. */
const own = new PackageFolder()
afterAll(() => own[Symbol.dispose]())
const cluster = useCluster(3, { packages: own.directory })

type Program<T = string> = { f: (n: number) => T }

async function connect(options: Partial<Parameters<typeof attach>[0]> = {}): Promise<Mesh> {
  const peers = cluster()
    .running()
    .flatMap(({ addresses }) => addresses)
  return await attach({ peers, meshKey: cluster().key, timeoutMs: 20_000, ...options })
}

/** A program that calls `front`, which gets its answer from `back`. */
async function frontAndBack(folder: PackageFolder, answer: string): Promise<Program> {
  folder.install(
    'front',
    { dependencies: { back: '*' } },
    { 'index.js': `exports.ask = n => require('back') + n` },
  )
  folder.install('back', {}, { 'index.js': `module.exports = ${JSON.stringify(answer)}` })
  return await folder.program('program.mjs', `import { ask } from 'front'\nexport const f = n => ask(n)`)
}

test('packages are uploaded once to peers that lack them, and two programs keep separate versions', async () => {
  using first = new PackageFolder()
  using second = new PackageFolder()
  using copy = new PackageFolder()
  const run = async ({ f }: Program): Promise<{ rows: string[]; uploaded: number }> => {
    let uploaded = 0
    await using mesh = await connect({ onLocalFile: ({ bytes }) => (uploaded = bytes) })
    return { rows: await mesh.range(0, 3, 1, 3).map(f).collect(), uploaded }
  }
  const programs = [await frontAndBack(first, 'a'), await frontAndBack(second, 'b')]
  const [a, b] = await Promise.all(programs.map(run))
  expect(a.rows).toEqual(['a0', 'a1', 'a2'])
  expect(b.rows).toEqual(['b0', 'b1', 'b2'])
  expect(a.uploaded).toBeGreaterThan(0)
  expect(await run(await frontAndBack(copy, 'a'))).toEqual({ rows: a.rows, uploaded: 0 })
})

test('a matrix and a fitted forest reach the tasks in a closure and in a broadcast', async () => {
  await using mesh = await connect({ onWarning() {} })
  const points = Array.from({ length: 120 }, (_, i) => [i % 11, i % 7, i % 5])
  const rows = mesh.parallelize(points, 3)

  const weights = Matrix.columnVector([1, 10, 100])
  const sums = points.map(([a, b, c]) => a + 10 * b + 100 * c)
  const sharedWeights = mesh.broadcast(weights)
  expect(await rows.map(x => Matrix.rowVector(x).mmul(weights).get(0, 0)).collect()).toEqual(sums)
  expect(await rows.map(x => sharedWeights.value.dot(x)).collect()).toEqual(sums)

  const forest = new RandomForestClassifier({ nEstimators: 40, seed: 1 })
  forest.train(
    points,
    points.map(([a, b, c]) => (a + b * c) % 3),
  )
  const labels = forest.predict(points)
  expect(new Set(labels).size).toBe(3)
  const sharedForest = mesh.broadcast(forest)
  expect(await rows.map(x => forest.predict([x])[0]).collect()).toEqual(labels)
  expect(await rows.map(x => sharedForest.value.predict([x])[0]).collect()).toEqual(labels)

  expect(() => mesh.broadcast(new SymmetricMatrix(2))).toThrow(
    /SymmetricMatrix, whose #private state.*#matrix/,
  )
})

test('with pnpm symlinks, each package resolves its own version of a dependency', async () => {
  using folder = new PackageFolder()
  const link = (from: string, to: string): void => {
    const path = join(folder.directory, 'node_modules', from)
    mkdirSync(dirname(path), { recursive: true })
    symlinkSync(join(folder.directory, 'node_modules', to), path)
  }
  for (const [name, version] of [
    ['left', '1'],
    ['right', '2'],
  ]) {
    const [user, used] = [`.pnpm/${name}@1/node_modules`, `.pnpm/back@${version}/node_modules/back`]
    folder.install(
      `${user}/${name}`,
      { name, dependencies: { back: '*' } },
      { 'index.js': `exports.${name} = () => require('back')` },
    )
    folder.install(used, { name: 'back' }, { 'index.js': `module.exports = 'v${version}'` })
    link(`${user}/back`, used)
    link(name!, `${user}/${name}`)
  }
  const { f } = await folder.program<Program>(
    'program.mjs',
    `import { left } from 'left'\nimport { right } from 'right'\nexport const f = () => left() + right()`,
  )
  await using mesh = await connect()
  expect(await mesh.range(1).map(f).collect()).toEqual(['v1v2'])
})

test("under Plug'n'Play, a job that fails for want of a package names the remedy, and the others run", async () => {
  using folder = new PackageFolder()
  // As under Yarn, no `node_modules` leads from the package to its dependency.
  const files = { 'index.js': `exports.alone = n => n; exports.ask = () => require('back')` }
  folder.install('zipped', { dependencies: { back: '*' } }, files)
  const { alone, f } = await folder.program<Program & { alone: (n: number) => number }>(
    'program.mjs',
    `import * as zipped from 'zipped'\nexport const { alone, ask: f } = zipped`,
  )
  const REMEDY = /nodeLinker: node-modules/
  await using mesh = await connect()
  await expect(mesh.range(1).map(f).collect()).rejects.not.toThrow(REMEDY)
  process.versions['pnp'] = '3'
  onTestFinished(() => void delete process.versions['pnp'])
  expect(await mesh.range(1).map(alone).collect()).toEqual([0])
  await expect(mesh.range(1).map(f).collect()).rejects.toThrow(REMEDY)
  const unrelated = mesh.range(1).map(() => JSON.parse(''))
  await expect(unrelated.collect()).rejects.not.toThrow(REMEDY)
  await using named = await connect({ runtimeEnv: { packages: ['back'] } })
  await expect(named.range(1).map(alone).collect()).rejects.toThrow(REMEDY)
})

test('an undeclared package is named in the error, and runtimeEnv can send packages and files', async () => {
  using folder = new PackageFolder()
  folder.install('host', {}, { 'index.js': `exports.load = name => require(name)` })
  folder.install('plug-in', {}, { 'index.js': `module.exports = 'plugged'` })
  folder.write('models/a/words.txt', 'one')
  const { f } = await folder.program<Program>(
    'program.mjs',
    `import { load } from 'host'\nexport const f = () => load('plug-in')`,
  )
  await using plain = await connect()
  await expect(plain.range(1).map(f).collect()).rejects.toThrow(/"plug-in".*runtimeEnv\.packages/)

  const home = process.cwd()
  process.chdir(folder.directory)
  await using mesh = await connect({ runtimeEnv: { packages: ['plug-in'], files: ['models/**'] } }).finally(
    () => process.chdir(home),
  )
  expect(await mesh.range(1).map(f).collect()).toEqual(['plugged'])
  const words = (): Promise<string[]> =>
    mesh
      .range(1)
      .map(() => readFileSync('models/a/words.txt', 'utf8'))
      .collect()
  expect(await words()).toEqual(['one'])
  folder.write('models/a/words.txt', 'two, edited')
  expect(await words()).toEqual(['two, edited'])
  const computed = mesh.parallelize(['plug-in']).mapAsync(async name => String((await import(name)).default))
  expect(await computed.collect()).toEqual(['plugged'])
})

test('an undeclared package that is installed on the peers is resolved there, as in 0.2.0', async () => {
  using folder = new PackageFolder()
  for (const each of [folder, own]) each.install('phantom', {}, { 'index.js': `module.exports = 'boo'` })
  folder.install(
    'careless',
    {},
    { 'index.js': `const phantom = require('phantom')\nexports.say = () => phantom` },
  )
  const { f } = await folder.program<Program>(
    'program.mjs',
    `import { say } from 'careless'\nexport const f = () => say()`,
  )
  await using mesh = await connect()
  expect(await mesh.range(1).map(f).collect()).toEqual(['boo'])
})

test("a package for another platform is refused before any task runs, or replaced by the peer's own", async () => {
  using folder = new PackageFolder()
  const plain = await frontAndBack(folder, 'plain')
  folder.install('native', { os: ['aix'] }, { 'index.js': `exports.where = () => 'program'` })
  const { f } = await folder.program<Program>(
    'native.mjs',
    `import { where } from 'native'\nexport const f = () => where()`,
  )
  await using mesh = await connect()
  // The leader asks the executors that it knows, so it has to know one.
  await mesh.range(1).count()
  const mark = join(folder.directory, 'ran')
  const marked = mesh.range(0, 6, 1, 6).map(n => {
    appendFileSync(mark, 'x')
    return f(n)
  })
  const refusal = {
    code: 'PACKAGE_MISSING',
    details: { package: 'native' },
    message: expect.stringMatching(/"native" 1\.0\.0 does not run on peer p\d .*it is for aix.*--packages/),
  }
  await expect(marked.count()).rejects.toMatchObject(refusal)
  await expect(
    marked
      .detached()
      .count()
      .then(job => job.result()),
  ).rejects.toMatchObject(refusal)
  expect(existsSync(mark), 'no task ran').toBe(false)
  expect(await mesh.range(1).map(plain.f).collect(), 'other jobs of the program run').toEqual(['plain0'])

  own.install('native', { version: '1.0.1', main: 'lib.js' }, { 'lib.js': `exports.where = () => 'peer'` })
  expect(await marked.distinct().collect()).toEqual(['peer'])
})

describe('failures', () => {
  test('a detached job keeps its packages when its program, its manifest and all peer processes are gone', async () => {
    using gate = new PackageFolder()
    const open = join(gate.directory, 'open')
    let jobId: string
    {
      using folder = new PackageFolder()
      const { f } = await frontAndBack(folder, 'late')
      await using mesh = await connect()
      const rows = mesh.range(0, 3, 1, 3).mapAsync(async n => {
        while (!existsSync(open)) await new Promise(resolve => void setTimeout(resolve, 50))
        return f(n)
      })
      jobId = (await rows.detached().collect()).jobId
      await mesh.fs.rm(BUNDLES.manifests, { recursive: true, skipTrash: true })
    }
    await Promise.all(cluster().peers.map(peer => peer.kill()))
    gate.write('open', '')
    await cluster().heal()
    await using mesh = await connect()
    expect(await mesh.detachedJob(jobId).result()).toEqual(['late0', 'late1', 'late2'])
  })

  test('a job with new packages survives the loss of a peer at the end of its upload', async () => {
    using folder = new PackageFolder()
    const { f } = await frontAndBack(folder, 'survivor')
    const [victim] = await cluster().followers()
    let killed: Promise<unknown> | undefined
    await using mesh = await connect({
      onLocalFile: ({ bytes, sizeBytes }) => void (bytes === sizeBytes && (killed ??= victim!.kill())),
    })
    expect(await mesh.range(0, 12, 1, 12).map(f).count()).toBe(12)
    expect(killed).toBeDefined()
    await killed
  })
})
