import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { KernelClient } from '../../../scripts/lecture/kernel-client.ts'
import { textOf } from '../../support/cli/notebook-cells.ts'
import { commandEnvironment } from '../../support/cli/cli-process.ts'
import { runHardCases, type Verdict } from '../../support/closure/hard-cases.ts'
import { IDIOMS, OwnProject } from '../../support/closure/own-project.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const bare = new PackageFolder()
const cluster = useCluster(1, { packages: bare.directory })
afterAll(() => bare[Symbol.dispose]())

const OPEN = `import { connect, everywhere } from 'shoal'
  const warnings = []
  const open = envVars => connect({ runtimeEnv: { envVars }, onWarning: text => warnings.push(text) })
  const report = value => console.log('REPORT', JSON.stringify(value))
`

/** One job for all idioms, so that one worker loads their packages. */
const ALL_IDIOMS = `${OPEN}${IDIOMS.map((file, i) => `import { f as f${i} } from './idioms/${file}'`).join('\n')}
  async function main() {
    await using mesh = await open({ TAX_RATE: process.env.TAX_RATE })
    const all = async n => ({ ${IDIOMS.map((file, i) => `'${file}': await f${i}(n)`).join(', ')} })
    const rdd = mesh.parallelize([1, 2, 3], 3).mapAsync(all)
    const got = await rdd.collect()
    report({ got, want: [await all(1), await all(2), await all(3)], warnings, plan: await rdd.explain() })
  }
`

const PROGRAMS = {
  node: ['main.ts', 'await main()'],
  tsx: ['main.ts', 'await main()'],
  vitest: ['main.test.ts', `import { test } from 'vitest'\ntest('it', main, 200_000)`],
} as const

async function run(project: OwnProject, runner: keyof typeof PROGRAMS, text: string): Promise<unknown[]> {
  const [file, start] = PROGRAMS[runner]
  project.write(file, `${text}\n${start}`)
  return await project.run(runner, [file], cluster())
}

const runners = ['node', 'tsx', 'vitest'] as const

test.each(runners)('common module patterns work on workers under %s', async runner => {
  using project = new OwnProject()
  const [{ got, want, warnings, plan }] = await run(project, runner, ALL_IDIOMS)
  expect(want[0]['env-file.ts']).toBe(19)
  expect({ got, warnings }).toEqual({ got: want, warnings: [] })
  expect(plan).toMatch(/shipped packages: ajv \d.*, zod \d/)
  expect(plan).toMatch(/modules that run on workers: .*idioms\/dayjs-plugin\.ts/)
  expect(plan).not.toMatch(/idioms\/(lodash|date-fns|file-at-start|env-file)\.ts/)
})

test.each(runners)(
  'under %s, modules and everywhere() run once, and each job has its own values',
  async runner => {
    using project = new OwnProject()
    project.install(
      'waiting',
      { type: 'module', exports: './index.js' },
      { 'index.js': 'export const double = await Promise.resolve(n => 2 * n)' },
    )
    // As pnpm installs an alias.
    project.install(
      '.pnpm/real@1.0.0/node_modules/real',
      { name: 'real' },
      { 'index.js': 'exports.negate = n => -n' },
    )
    project.link('node_modules/alias', 'node_modules/.pnpm/real@1.0.0/node_modules/real')
    project.write(
      'workspace/package.json',
      '{ "name": "workspace", "type": "module", "exports": "./index.js" }',
    )
    project.write(
      'workspace/index.js',
      `import { everywhere } from 'shoal'
    globalThis.runs = [...(globalThis.runs ?? []), 'module']
    everywhere(() => void (globalThis.runs ??= []).push('in module'))
    let factor = 1
    export const setFactor = value => void (factor = value)
    export class Scaled { n = 0; get half() { return this.n / 2 } }
    class Scale { #on = true; of(n) { return Object.assign(new Scaled(), { n: n * factor }) } }
    export const scale = new Scale()`,
    )
    project.link('node_modules/workspace', 'workspace')
    project.write(
      'later.ts',
      `globalThis.runs = [...(globalThis.runs ?? []), 'later']\nexport const seen = new WeakSet()`,
    )
    const reports = await run(
      project,
      runner,
      `${OPEN}import { double } from 'waiting'
    import { negate } from 'alias'
    import { scale, Scaled, setFactor } from 'workspace'
    import { seen } from './later.ts'
    async function main() {
      await using mesh = await open()
      const numbers = mesh.parallelize([1, 2], 2)
      const { marks } = await everywhere(async () => (globalThis.runs.push('in entry'), { marks: new WeakSet() }))
      report(await numbers.map(double).map(n => negate(n)).mapAsync(async n => (await import('alias')).negate(n)).collect())
      mesh.registerClass(Scaled)
      const scaled = numbers.map(n => scale.of(double(negate(n)))).repartition(1).map(each => each.half)
      setFactor(10)
      const first = scaled.collect()
      setFactor(100)
      report(await Promise.all([first, scaled.collect()]))
      report(await numbers.map(n => (seen.has({}), marks.has({}), double(negate(n)), globalThis.runs.toSorted())).first())
      report(warnings)
    }`,
    )
    expect(reports).toEqual([
      [2, 4],
      [
        [-10, -20],
        [-100, -200],
      ],
      ['in entry', 'in module', 'later', 'module'],
      [],
    ])
  },
)

describe('user modules', () => {
  test.each(runners)(
    'under %s, warnings and side-effect errors report the original source lines',
    async runner => {
      using project = new OwnProject()
      project.write(
        'lines.ts',
        `import { writeFileSync } from 'node:fs'
      interface Row {
        n: number
      }
      const start = () => writeFileSync('started.txt', '')
      start()
      const seen = new WeakSet<Row>()
      export const f = (n: number) => seen.has({ n })
      export const mark = (row: Row) => seen.add(row)`,
      )
      const main = `async function main() {
      await using mesh = await open()
      Array.of({ n: 1 }).forEach(mark)
      report([await mesh.range(1).map(f).count().catch(error => error.message), ...warnings])
    }`
      expect(await run(project, runner, `${OPEN}import { f, mark } from './lines.ts'\n${main}`)).toEqual([
        [
          expect.stringContaining('lines.ts:5 changes a file'),
          expect.stringMatching(/^lines\.ts:9: .* seen \(lines\.ts:7\)/),
        ],
      ])
    },
  )

  test('the REPL can send imported packages and user modules to workers, and supports everywhere()', async () => {
    using project = new OwnProject()
    project.install(
      'waiting',
      { type: 'module', exports: './index.js' },
      { 'index.js': 'export const double = await Promise.resolve(n => 2 * n)' },
    )
    const lines = [
      `import { everywhere } from 'shoal'; import { double } from 'waiting'; import { z } from 'zod'`,
      `import { f } from './idioms/dayjs-plugin.ts'; import { f as parse } from './idioms/zod-schema.ts'`,
      `const Row = everywhere(() => z.number())`,
      `const rows = await mesh.range(1, 2).map(n => [double(n), f(n), parse(n), Row.parse(n)]).collect()`,
      `console.log('REP' + 'ORT', JSON.stringify(rows))`,
    ]
    expect(await project.run('shoal', ['repl'], cluster(), `${lines.join('\n')}\n`)).toEqual([
      [[2, '2026-11-01', { n: 1 }, 1]],
    ])
  })

  test('a notebook supports everywhere(), and rerunning a cell replaces its value', async () => {
    using project = new OwnProject()
    const peer = cluster().running()[0]!
    const env = commandEnvironment({
      SHOAL_PEER: peer.addresses[0]!,
      SHOAL_KEY: join(peer.dataDirectory, 'mesh.key'),
    })
    await using kernel = await KernelClient.start({ cwd: project.directory, env })
    const shows = async (code: string): Promise<string> => textOf(await kernel.run(code))
    await shows(
      `import { everywhere } from 'shoal'; import { z } from 'zod'; import Decimal from 'decimal.js'`,
    )
    await shows(`import { f } from './idioms/dayjs-plugin.ts'`)
    for (const digits of [2, 4]) {
      await shows(`everywhere(() => Decimal.set({ precision: ${digits} }))`)
      await shows(`const Row = everywhere(() => z.number().default(${digits}))`)
      const job = `mesh.range(1, 2).map(n => [f(n), Row.parse(), new Decimal(n).div(3)].join()).first()`
      expect(await shows(`await ${job}`)).toBe(`'2026-11-01,${digits},0.${'3'.repeat(digits)}'`)
    }
  })

  test("a blocked file write in a callback only warns, and the module's settings still apply", async () => {
    using project = new OwnProject()
    project.write(
      'logging.ts',
      `import { writeFileSync } from 'node:fs'
      import Decimal from 'decimal.js'
      Decimal.set({ precision: 2 })
      process.nextTick(() => writeFileSync('app.log', ''))
      export const f = (n: number) => new Decimal(n).div(3).toString()`,
    )
    const main = `async function main() {
      await using mesh = await open()
      report([...(await mesh.range(1, 2).map(f).collect()), ...warnings])
    }`
    expect(await run(project, 'node', `${OPEN}import { f } from './logging.ts'\n${main}`)).toEqual([
      ['0.33', expect.stringContaining('logging.ts:4 changes a file')],
    ])
  })

  test('user modules work in a CommonJS project under tsx', async () => {
    using project = new OwnProject()
    project.write('package.json', '{}')
    project.write(
      'main.ts',
      `${OPEN}import { z } from 'zod'
      import { f } from './idioms/dayjs-plugin.ts'
      import { f as parse } from './idioms/zod-schema.ts'
      const Row = everywhere(() => z.number())
      async function main() {
        await using mesh = await open()
        report([await mesh.range(1, 2).map(n => [f(n), parse(n), Row.parse(n)]).first(), ...warnings])
      }
      void main()`,
    )
    expect(await project.run('tsx', ['main.ts'], cluster())).toEqual([[['2026-11-01', { n: 1 }, 1]]])
  })

  test('a detached job runs its modules when its program, its files and its workers are gone', async () => {
    using gate = new PackageFolder()
    const project = new OwnProject()
    project.write('factor.json', '3')
    project.write('unit.txt', 'kg')
    project.write(
      'scale.ts',
      `import { readFileSync } from 'node:fs'
      import factor from './factor.json' with { type: 'json' }
      let offset = 0
      export const setOffset = value => void (offset = value)
      export const scale = new (class {
        #unit = readFileSync(new URL('unit.txt', import.meta.url), 'utf8')
        of(n) { return n * factor + offset + this.#unit }
      })()`,
    )
    const main = `${OPEN}import { existsSync } from 'node:fs'
      import { z } from 'zod'
      import { f } from './idioms/dayjs-plugin.ts'
      import { scale, setOffset } from './scale.ts'
      async function main() {
        await using mesh = await open()
        const Row = everywhere(() => z.number())
        setOffset(10)
        const rows = mesh.range(1, 2).mapAsync(async n => {
          while (!existsSync(${JSON.stringify(join(gate.directory, 'open'))}))
            await new Promise(resolve => setTimeout(resolve, 50))
          return [f(n), scale.of(Row.parse(n))]
        })
        report((await rows.detached().collect()).jobId)
      }`
    const [jobId] = await run(project, 'node', main).finally(() => project[Symbol.dispose]())
    await Promise.all(cluster().peers.map(peer => peer.kill()))
    gate.write('open', '')
    await cluster().heal()
    await using mesh = await cluster().connect()
    expect(await mesh.detachedJob(jobId).result()).toEqual([['2026-11-01', '13kg']])
  })

  test('among the hard cases, none gives a wrong result', async () => {
    using project = new OwnProject()
    const verdicts = await runHardCases(project, 'node', cluster())
    const withOutcome = (wanted: Verdict['outcome']): string[] =>
      Object.keys(verdicts).filter(name => verdicts[name]!.outcome === wanted)
    expect(withOutcome('wrong')).toEqual([])
    expect(withOutcome('warned')).toEqual([])
    expect(verdicts['logger-with-file']).toEqual({
      outcome: 'refused',
      text: expect.stringMatching(/lib\.ts:\d*2 changes a file/),
    })
    const onlyOnWorkers = [
      'cache-filled-later',
      'cache-filled-in-callback',
      'private-static-set-by-entry',
      'global-set-by-entry',
      'entry-calls-setup',
      'logger-with-file',
      'exit-beside-setting',
      'unawaited-beside-setting',
    ]
    expect(withOutcome('refused')).toEqual([
      'client-made-later',
      'large-table-filled-later',
      'cache-filled-later',
      'cache-filled-in-callback',
      'private-static-set-by-entry',
      'global-set-by-entry',
      'entry-calls-setup',
      'entry-schema',
      'logger-with-file',
      'mesh-beside-schema',
      'write-beside-schema',
      'imports-the-entry',
    ])
    expect(withOutcome('noisy')).toEqual([
      'unawaited-setting',
      'server-beside-setting',
      'server-beside-idle-setting',
      'request-beside-setting',
      'schema-of-arguments',
      'exit-beside-setting',
      'unawaited-beside-setting',
    ])
    const local = await runHardCases(project, 'node')
    for (const name of Object.keys(verdicts).filter(each => !onlyOnWorkers.includes(each)))
      expect(verdicts[name]!.text, name).toBe(local[name]!.text)
  })
})
