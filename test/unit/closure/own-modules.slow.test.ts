import { afterAll, afterEach, describe, expect, test, vi } from 'vitest'
import { createLocal, everywhere, type LocalOptions } from '../../../src/index.ts'
import { decodeModules } from '../../../src/rdd/plan/modules-codec.ts'
import { OwnProject } from '../../support/closure/own-project.ts'

/**
 * Tests which of the user's modules are chosen to run on workers, and the related warnings.
 * test/e2e/closure/own-modules.slow.test.ts runs such modules on real workers.
 */

const project = new OwnProject()
afterAll(() => project[Symbol.dispose]())
afterEach(() => void vi.unstubAllEnvs())

type Exports = Record<string, (value?: unknown) => unknown>

async function run(fn: (n: number) => unknown, options: LocalOptions = {}) {
  const warnings: string[] = []
  await using mesh = createLocal({ ...options, onWarning: text => warnings.push(text) })
  const rdd = mesh.range(1, 3).map(fn)
  return { rows: await rdd.collect(), plan: await rdd.explain(), warnings }
}

test('local tasks neither evaluate a module again nor reset its variables', async () => {
  const { f, set, state } = await project.program<Exports>(
    'once.mjs',
    `let runs = (process.runsOfOnce ?? 0) + 1, factor = 1
    process.runsOfOnce = runs
    class Scale { #on = true; of(n) { return n * factor } }
    const scale = new Scale()
    export const f = n => scale.of(n), set = value => void (factor = value), state = () => [process.runsOfOnce, factor]`,
  )
  set(7)
  const { rows, plan, warnings } = await run(f)
  expect({ rows, warnings, state: state() }).toEqual({ rows: [7, 14], warnings: [], state: [1, 7] })
  expect(plan).toMatch(/\nmodules that run on workers: \S*once\.mjs$/)
  Reflect.deleteProperty(process, 'runsOfOnce')
})

test('a serializable function does not make workers run its module, even if other exports would', async () => {
  const { f, g } = await project.program<Exports>(
    'beside.mjs',
    `const seen = new WeakSet()\nexport const f = n => n + 1, g = n => seen.has({ n })`,
  )
  expect((await run(g)).plan).toContain('beside.mjs')
  expect((await run(f)).plan).not.toContain('beside.mjs')
})

test('a module that configures a package runs on workers once the program has imported it', async () => {
  project.copyDayjs('late')
  const { f } = await project.program<Exports>(
    'late/year.mjs',
    `import dayjs from 'dayjs'\nexport const f = n => dayjs(n).year()`,
  )
  expect((await run(f)).plan).toMatch(/\nshipped packages: dayjs [\d.]+$/)
  await project.program('late/setup.mjs', `import dayjs from 'dayjs'\ndayjs.locale('en')`)
  expect((await run(f)).plan).toMatch(/\nmodules that run on workers: \S*late\/setup\.mjs$/)
})

test('data files that a module refers to are shipped, but .env files are not', async () => {
  for (const file of ['a.txt', 'b.txt', '.env.local']) project.write(`files/${file}`, '')
  const { f } = await project.program<Exports>(
    'files/read.mjs',
    `import { join } from 'node:path'
    export const f = () => [new URL('a.txt', import.meta.url), join(import.meta.dirname, 'b.txt'), new URL('.env.local', import.meta.url)].length`,
  )
  expect((await run(f)).plan).toMatch(/\nshipped files: \S*a\.txt, \S*b\.txt$/)
})

test.each([
  [
    'listens',
    `import { createServer } from 'node:net'\nexport const server = createServer()\nserver.listen(0, '127.0.0.1').close()`,
    ':3 starts a server',
  ],
  [
    'writes',
    `import fs from 'node:fs'\nfs.writeFileSync(new URL('out.txt', import.meta.url), '')`,
    ':2 changes a file',
  ],
])(
  'an unserializable constant of a module that %s is rejected with the line of the side effect',
  async (name, top, reason) => {
    const { f } = await project.program<Exports>(
      `${name}.mjs`,
      `${top}\nconst seen = new WeakSet()\nexport const f = () => seen.has({})`,
    )
    await expect(run(f)).rejects.toMatchObject({
      code: 'CLOSURE_REFUSED',
      message: expect.stringContaining(`${name}.mjs${reason}`),
    })
  },
)

test("a call that may mutate a module constant warns, except with modules: 'import'", async () => {
  const { f } = await project.program<Exports>(
    'marks.mjs',
    `const marks = new WeakSet()\nexport const f = () => marks.has(Math)\nexport const mark = value => marks.add(value)`,
  )
  expect((await run(f)).warnings).toEqual([
    expect.stringMatching(/^marks\.mjs:3: workers make their own marks \(marks\.mjs:1\)/),
  ])
  expect((await run(f, { runtimeEnv: { modules: 'import' } })).warnings).toEqual([])
})

describe('an unserializable constant that both the program and its tasks use', () => {
  const POOL = [`import pg from 'pg'`, 'new pg.Pool()']
  const CACHE = [`import { LRUCache } from 'lru-cache'`, 'new LRUCache({ max: 1 })']
  const SCHEMA = [`import { z } from 'zod'`, 'z.number()']
  let modules = 0

  async function warningsOf([head, made]: string[], use: string): Promise<string[]> {
    const { f } = await project.program<Exports>(
      `shared-${modules++}.mjs`,
      `${head}\nconst shared = ${made}\nexport const f = () => [shared].length\nexport function use(other) { ${use} }`,
    )
    return (await run(f)).warnings
  }

  test.each([
    ['shared.parse(1); other(shared.optional(), shared)', SCHEMA],
    ['shared.Row.parse(1)', [SCHEMA[0]!, '{ Row: z.number() }']],
    [`shared.query('select 1'); other(shared); shared.end()`, POOL],
    ['other(shared.get(1), shared.size)', CACHE],
    ['shared(1)', [`import _ from 'lodash'`, '_.memoize(n => n)']],
  ])('gives no warning for %s', async (use, constant) => {
    expect(await warningsOf(constant, use)).toEqual([])
  })

  test.each([
    ['shared.parse = other', SCHEMA],
    [`shared.on('connect', other)`, POOL],
    ['other(shared.set(1, 2))', CACHE],
    ['other(shared)', CACHE],
    [`shared.query('insert')`, ['', 'new (class Database { #rows = new WeakSet(); query() {} })()']],
  ])('warns about %s', async (use, constant) => {
    expect(await warningsOf(constant, use)).toEqual([
      expect.stringContaining('workers make their own shared'),
    ])
  })
})

test('an entry file that validates with a package does not count as configuring it', async () => {
  project.install('checks', {}, { 'index.js': 'exports.parse = n => n; exports.plug = () => {}' })
  const entry = (name: string, call: string): Promise<Exports> =>
    project.program(
      name,
      `import 'vitest'\nimport checks from 'checks'\n${call}\nexport const f = n => checks.parse(n)`,
    )
  expect((await run((await entry('parses.mjs', 'checks.parse(1)')).f)).warnings).toEqual([])
  expect((await run((await entry('uses.mjs', 'checks.plug(1)')).f)).warnings).toEqual([
    expect.stringContaining('may configure checks'),
  ])
})

test.each([
  ['Logger.log(1); Logger.debug(1); validateOrReject(1)', 0],
  ['verbose()', 1],
  ['Logger.overrideLogger(1)', 1],
])('%s in the main function of an entry file gives %i warnings', async (body, count) => {
  const index = `const f = () => {}
    exports.Logger = { log: f, debug: f, overrideLogger: f }; exports.validateOrReject = f; exports.verbose = f`
  project.install('logs', {}, { 'index.js': index })
  const { f } = await project.program<Exports>(
    `logs-${body.length}.mjs`,
    `import 'vitest'\nimport { Logger, validateOrReject, verbose } from 'logs'
    function main() { ${body} }
    main()
    export const f = n => validateOrReject(n)`,
  )
  const { warnings } = await run(f)
  expect(warnings.filter(text => text.startsWith(`logs-${body.length}.`))).toEqual(
    Array.from({ length: count }, () => expect.stringContaining('may configure logs')),
  )
})

test('a persisted RDD is read, but not recomputed, after a variable of its module has changed', async () => {
  const { f, set } = await project.program<Exports>(
    'persisted.mjs',
    `let factor = 1
    const scale = new (class { #on = true; of(n) { return n * factor } })()
    export const f = n => scale.of(n), set = value => void (factor = value)`,
  )
  const warnings: string[] = []
  await using mesh = createLocal({ onWarning: text => warnings.push(text) })
  const [whole, partial, unrelated] = [f, f, (n: number) => n].map((fn, start) =>
    mesh
      .range(start + 1, start + 3, 1, 2)
      .map(fn)
      .cache(),
  )
  await whole!.map(f).count()
  for (const rdd of [partial!, unrelated!]) await rdd.map(f).first()
  set(10)
  expect(await whole!.map(f).collect()).toEqual([10, 20])
  expect(await unrelated!.map(f).collect()).toEqual([30, 40])
  await expect(partial!.map(f).collect()).rejects.toMatchObject({
    code: 'TASK_NONDETERMINISTIC',
    message: expect.stringMatching(/factor has changed.*unpersist/),
  })
  expect(await partial!.unpersist().map(f).collect()).toEqual([200, 300])
  expect(warnings).toEqual([])
})

test('a shuffle is reused until a variable of its module changes', async () => {
  const { f, set } = await project.program<Exports>(
    'shuffled.mjs',
    `let factor = 1
    const scale = new (class { #on = true; of(n) { return n * factor } })()
    export const f = n => scale.of(n), set = value => void (factor = value)`,
  )
  await using mesh = createLocal()
  const calls = mesh.accumulator(0)
  const shuffled = mesh
    .range(1, 2)
    .map(n => (calls.add(1), f(n)))
    .repartition(1)
  expect([await shuffled.collect(), await shuffled.collect(), calls.value]).toEqual([[1], [1], 1])
  set(2)
  expect(await shuffled.collect()).toEqual([2])
})

const scaleBy = (factor: string): string =>
  `const scale = new (class { #on = true; of(n) { return n * ${factor} } })()\nexport const f = n => scale.of(n)`

test.each([
  ['json', `import config from './config.json' with { type: 'json' }`, 'config', 'config.json'],
  ['commonjs', `import config from './config.cjs'`, 'config', 'config.cjs'],
  ['global', '', 'globalThis', 'globalThis'],
])('changing %s state that a module constant reads causes a warning', async (name, head, holder, shown) => {
  project.write(`${name}/config.json`, '{ "ownRate": 1 }')
  project.write(`${name}/config.cjs`, 'module.exports = { ownRate: 1 }')
  const { f } = await project.program<Exports>(`${name}/lib.mjs`, `${head}\n${scaleBy(`${holder}.ownRate`)}`)
  await project.program(`${name}/other.mjs`, `${head}\nexport const set = () => { ${holder}.other = 2 }`)
  expect((await run(f)).warnings).toEqual([])
  await project.program(`${name}/set.mjs`, `${head}\nexport const set = () => { ${holder}.ownRate = 2 }`)
  expect((await run(f)).warnings).toEqual([
    expect.stringContaining(`set.mjs:2: workers do not run this line, which changes ownRate of ${shown}`),
  ])
})

test('configuring a package from process.argv causes a warning', async () => {
  project.copyDayjs('argv')
  const { f } = await project.program<Exports>(
    'argv/lib.mjs',
    `import dayjs from 'dayjs'
    const locale = process.argv[99] ?? 'en'
    dayjs.locale(locale)
    export const f = n => dayjs(n).year()`,
  )
  expect((await run(f)).warnings).toEqual([
    expect.stringMatching(/^lib\.mjs:2: each worker evaluates process\.argv again/),
  ])
})

test('a module that runs on workers brings along other modules that configure the same package', async () => {
  project.copyDayjs('rivals')
  project.install('rival', {}, { 'index.js': 'exports.options = {}' })
  await project.program('rivals/first.mjs', `import rival from 'rival'\nrival.options.digits = 2`)
  const { f } = await project.program<Exports>(
    'rivals/second.mjs',
    `import dayjs from 'dayjs'
    import rival from 'rival'
    dayjs.locale('en')
    rival.options.digits = 4
    export const f = n => dayjs(n).year()`,
  )
  expect((await run(f)).plan).toMatch(/\nmodules that run on workers: .*first\.mjs/)
})

const ownSet = new WeakSet()

test('an unserializable constant of a test file is rejected with a hint to use everywhere()', async () => {
  await expect(run(() => ownSet.has({}))).rejects.toThrow(/never run an entry file.*everywhere/)
})

test('everywhere() rejects an unserializable function without calling it, and a non-function', () => {
  const make = vi.fn()
  expect(() => everywhere(() => [ownSet, make()])).toThrow(/everywhere\(\): cannot serialize/)
  expect(make).not.toHaveBeenCalled()
  expect(() => everywhere(1)).toThrow('everywhere() takes a function')
})

test('decodeModules rejects malformed bytes with PLAN_INVALID', () => {
  expect(() => decodeModules(Uint8Array.of(1, 2))).toThrow(expect.objectContaining({ code: 'PLAN_INVALID' }))
})

describe('an environment variable that is set in the program but not listed in envVars', () => {
  const { env } = process
  const read = (name: string): unknown => process.env[name]
  test.each<[string, () => unknown]>([
    ['a property', () => process.env.SHOAL_TEST_TOKEN],
    ['a string key', () => globalThis.process.env['SHOAL_TEST_TOKEN']],
    ['a captured env', () => env.SHOAL_TEST_TOKEN],
    ['a helper', () => read('SHOAL_TEST_TOKEN')],
    [
      'destructuring',
      () => {
        const { SHOAL_TEST_TOKEN } = process.env
        return SHOAL_TEST_TOKEN
      },
    ],
  ])('warns when it is read through %s', async (_, fn) => {
    expect((await run(fn)).warnings).toEqual([])
    vi.stubEnv('SHOAL_TEST_TOKEN', 'secret')
    const { warnings } = await run(fn)
    expect(warnings).toEqual([
      expect.stringMatching(/own-modules\.slow\.test\.ts:\d+: process\.env\.SHOAL_TEST_TOKEN is set/),
    ])
    expect(warnings[0]).not.toContain('secret')
    expect((await run(fn, { runtimeEnv: { envVars: { SHOAL_TEST_TOKEN: 'x' } } })).warnings).toEqual([])
  })

  test('warns when a module that runs on workers reads it', async () => {
    vi.stubEnv('SHOAL_TEST_TOKEN', 'secret')
    const { f } = await project.program<Exports>(
      'client.mjs',
      `const client = new WeakRef({ token: process.env.SHOAL_TEST_TOKEN })\nexport const f = () => typeof client`,
    )
    expect((await run(f)).warnings).toEqual([
      expect.stringMatching(/^client\.mjs:1: process\.env\.SHOAL_TEST_TOKEN/),
    ])
  })
})
