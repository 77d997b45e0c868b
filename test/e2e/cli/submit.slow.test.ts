import { mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { BundleSweeper } from '../../../src/node/packages/bundle-sweeper.ts'
import { endOf, isRunning, printed, runOf, SubmitProject } from '../../support/cli/submit-project.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const cluster = useCluster(1, { workers: 1 })
const project = files => new SubmitProject(cluster(), files)

test('submit rejects invalid programs and options, and stores nothing in the mesh', async () => {
  using folder = project({
    'ok.ts': `throw new Error('submitting must not run it')`,
    'syntax.ts': `import './lib/broken.ts'`,
    'lib/broken.ts': 'const a = 1\nconst = 2',
    'package.ts': `import 'not-installed'`,
    'export.ts': `import { nothing } from './ok.ts'`,
    'lazy.ts': `export default () => import('./gone.ts')`,
    'require.cjs': `require('./gone')`,
    'syntax.cjs': `require('./lib/broken.cjs')`,
    'lib/broken.cjs': '\n\nexports.a = = 1',
    'enum.ts': 'export enum A { B }',
  })
  const refusals: [string[], number, string][] = [
    [['none.ts'], 1, 'none.ts'],
    [['syntax.ts'], 1, 'SYNTAX_ERROR: broken.ts:2'],
    [['package.ts'], 1, "Cannot find package 'not-installed'"],
    [['export.ts'], 1, "does not provide an export named 'nothing'"],
    [['lazy.ts'], 1, "Cannot find module './gone.ts'"],
    [['require.cjs'], 1, "Cannot find module './gone'"],
    [['syntax.cjs'], 1, 'SYNTAX_ERROR: broken.cjs:3'],
    [['enum.ts'], 1, 'npm install --save-dev tsx'],
    [['ok.ts', '--name', 'n', '--schedule', '0 25 * * *'], 2, 'Invalid value for hour'],
    [['ok.ts', '--name', 'n', '--schedule', '@daily', '--time-zone', 'Mars'], 2, 'is not a time zone'],
    [['ok.ts', '--schedule', '@daily'], 2, 'needs a --name'],
    [['ok.ts', '--env', 'UNSET'], 2, 'UNSET is not set'],
    [['ok.ts', '--files', 'none/*'], 2, 'matches no file'],
  ]
  for (const [args, code, message] of refusals)
    expect(await folder.shoal(['submit', ...args])).toMatchObject({
      code,
      stderr: expect.stringContaining(message),
    })
  await using mesh = await cluster().connect()
  expect([await mesh.fs.ls('/'), await mesh.jobs(), await mesh.schedules()]).toEqual([[], [], []])
})

test('a program runs beside the only worker, with its modules, packages, files and variables', async () => {
  using folder = project({
    'package.json': '{ "type": "module", "imports": { "#rate": "./lib/rate.ts" } }',
    'lib/rate.ts': 'export const rate = (): number => Number(process.env.RATE)',
    'lib/lazy.ts': `export { default } from './data.json' with { type: 'json' }`,
    'lib/data.json': '"json"',
    'workspace/package.json': '{ "name": "own", "type": "module", "exports": "./main.js" }',
    'workspace/main.js': `export default 'workspace'`,
    'beside.txt': 'beside',
    'models/named.txt': 'named',
    'job.ts': `
      import { existsSync, readFileSync, writeFileSync } from 'node:fs'
      import { currentRun } from 'shoal'
      import double from 'double'
      import own from 'own'
      import { rate } from '#rate'
      export default async (mesh, args) => {
        await import('optional').catch(() => {})
        const wasUsed = existsSync('scratch')
        writeFileSync('scratch', '')
        const files = [new URL('beside.txt', import.meta.url), 'models/named.txt'].map(at => readFileSync(at, 'utf8'))
        const rows = await mesh.range(2).map(n => [double(n) + rate(), currentRun().attempt, readFileSync('models/named.txt', 'utf8')]).collect()
        const json = (await import('./lib/lazy.ts')).default
        const hour = new Date(0).getHours()
        console.log(JSON.stringify({ args, own, json, files, rows, wasUsed, hour, secret: process.env.SECRET }))
        console.error(currentRun().id)
        process.exitCode = 7
      }`,
  })
  folder.install('double', { main: 'index.js' }, { 'index.js': 'module.exports = n => 2 * n' })
  symlinkSync('../workspace', join(folder.directory, 'node_modules/own'))
  const options = ['--wait', '--env', 'RATE', '--files', 'models', '--time-zone', 'Asia/Tokyo']
  const args = ['a b', '$HOME', '--json']
  for (let n = 0; n < 2; n++) {
    const env = { RATE: '19', SECRET: 'not named' }
    const { code, stdout, stderr } = await folder.shoal(['submit', 'job.ts', ...options, '--', ...args], env)
    expect(stderr).toMatch(
      /^run (\w+\/0) is submitted.*\n(.*waits.*\n)?\1\nrun \1 failed: it exited with code 7\n$/,
    )
    expect(code).toBe(7)
    const rows = [[19, 1, 'named'], [21, 1, 'named']] // prettier-ignore
    const files = ['beside', 'named']
    expect(JSON.parse(stdout)).toEqual({
      args,
      own: 'workspace',
      json: 'json',
      files,
      rows,
      wasUsed: false,
      hour: 9,
    })
  }
  const unpacked = join(cluster().peers[0].dataDirectory, 'packages')
  await expect.poll(() => readdirSync(unpacked)).not.toContain('000000000000')
})

test('a program outside the working directory finds its packages, and changes only its own copy of a file', async () => {
  using folder = project({
    'my app/count.txt': '0',
    'my app/node_modules/one/package.json': '{ "name": "one", "version": "1.0.0" }',
    'my app/node_modules/one/index.js': 'module.exports = 1',
    'my app/job.mjs': `import { appendFileSync, readFileSync } from 'node:fs'
      const [name, file] = ['one', new URL('count.txt', import.meta.url)]
      appendFileSync(file, String((await import(name)).default))
      throw new Error(readFileSync(file, 'utf8') + ' in ' + import.meta.dirname)`,
  })
  await using mesh = await cluster().connect()
  for (let n = 0; n < 2; n++) {
    const { reason } = await endOf(mesh, await folder.submit('my app/job.mjs', '--packages', 'one'))
    expect(reason).toBe(`01 in ${join(folder.directory, 'my app')}`)
  }
})

test('submit runs a tsx project and a CommonJS project', async () => {
  using folder = project({
    'base.json': '{ "compilerOptions": { "paths": { "@/*": ["./app/lib/*"] } } }',
    'app/tsconfig.json': '{\n  // shared\n  "extends": "../base.json"\n}',
    'app/lib/level.ts': 'export enum Level { Low, High }\nexport interface Row {}',
    'app/job.ts': `import { Level, Row } from '@/level.js'
      export default (mesh, _: Row) => mesh.range(2).map(n => Level[n]).collect()`,
    'old/add.js': 'const step = require("./step")\nexports.add = n => n + step',
    'old/step.json': '5',
    'old/job.js': `const { connect } = require('shoal')
      const { add } = require('./add')
      connect().then(async mesh => console.log(await mesh.range(2).map(add).sum(), await mesh.close()))`,
  })
  mkdirSync(join(folder.directory, 'app/node_modules'))
  symlinkSync(
    fileURLToPath(new URL('../../../node_modules/tsx', import.meta.url)),
    join(folder.directory, 'app/node_modules/tsx'),
  )
  expect(await folder.submit('--wait', 'app/job.ts')).toBe('Low\nHigh')
  expect(await folder.submit('--wait', 'old/job.js')).toBe('11 undefined')
})

test('a program that throws fails despite a pending timer, and runs again with --retries', async () => {
  using folder = project({
    'job.ts': `import { currentRun } from 'shoal'
      if (currentRun().attempt === 1) {
        setInterval(() => {}, 1000)
        throw new Error('the first time')
      }`,
  })
  await using mesh = await cluster().connect()
  const [plain, retried] = [await folder.submit('job.ts'), await folder.submit('job.ts', '--retries', '1')]
  expect(await endOf(mesh, plain)).toMatchObject({
    status: 'failed',
    reason: 'the first time',
    attempts: [{}],
  })
  expect((await printed(mesh, plain, /file:\/\/(.*):4/))[1]).toBe(join(folder.directory, 'job.ts'))
  expect(await endOf(mesh, retried)).toMatchObject({ status: 'done', attempts: [{}, {}] })
})

test('a program that hangs fails after its timeout', async () => {
  using folder = project({ 'job.js': 'setInterval(() => {}, 1000)' })
  expect(await folder.shoal(['submit', '--wait', '--timeout', '2s', 'job.js'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('failed: it exceeded its --timeout of 2'),
  })
})

test.each([
  ['objects', 'new Array(1e5).fill(1.5)'],
  ['buffers', 'Buffer.alloc(1e6, 1)'],
])('exceeding --memory with %s kills the program, and not its peer', async (_, value) => {
  using folder = project({ 'job.js': `for (const all = []; ; ) all.push(${value})` })
  expect(await folder.shoal(['submit', '--wait', '--memory', '300m', 'job.js'])).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/exceeded its 300.* MiB of memory/),
  })
})

test('a fifth concurrent run is queued, and cancelling kills a program and its subprocesses', async () => {
  using folder = project({
    'job.js': `import { spawn } from 'node:child_process'
      console.log('pids', process.pid, spawn('sleep', ['600']).pid)
      setTimeout(() => { for (;process.argv[2];); }, 100)`,
  })
  await using mesh = await cluster().connect()
  const ids = []
  for (const args of [['busy'], [], [], [], []]) ids.push(await folder.submit('job.js', ...args))
  const pidsOf = async id => (await printed(mesh, id, /pids (\d+) (\d+)/)).slice(1)
  const pids = (await Promise.all(ids.slice(0, 4).map(pidsOf))).flat()
  expect((await runOf(mesh, ids[4])).attempts).toEqual([])
  await mesh.cancelJob(ids[0])
  pids.push(...(await pidsOf(ids[4])))
  for (const id of ids.slice(1)) await mesh.cancelJob(id)
  await expect.poll(() => pids.filter(isRunning)).toEqual([])
  expect(await runOf(mesh, ids[0])).toMatchObject({ status: 'cancelled', reason: 'asked to' })
})

test('a schedule survives the removal of its folder and package cleanup, and is replaced by name', async () => {
  await using mesh = await cluster().connect()
  for (const version of ['one', 'two']) {
    using folder = project({ 'job.ts': `import word from 'word'\nconsole.log(word)` })
    folder.install('word', { main: 'index.js' }, { 'index.js': `module.exports = '${version}'` })
    await folder.submit('job.ts', '--name', 'yearly', '--schedule', '0 0 29 2 *', '--env', 'TOKEN=s3cret')
    expect(await folder.shoal(['submit', 'job.ts', '--name', 'yearly'])).toMatchObject({ code: 2 })
    folder[Symbol.dispose]()
    // Simulates a week without use.
    await mesh.fs.rm('/.packages/bundles', { recursive: true })
    const sweeper = new BundleSweeper({ files: mesh.fs, running: () => [], log: silentLogger })
    for (let sweeps = 0; sweeps < 2; sweeps++) await sweeper.sweep(0)
    expect(await mesh.fs.ls('/.packages/archives')).toHaveLength(2)
    const id = await mesh.triggerSchedule('yearly')
    await printed(mesh, id, new RegExp(`^${version}\n$`))
    await endOf(mesh, id)
  }
  const [schedule] = await mesh.schedules()
  expect(schedule).toMatchObject({ name: 'yearly', last: { status: 'done' } })
  const stored = await Array.fromAsync(mesh.fs.get(`/.jobs/${schedule.program.id.replace('/', '-')}/program`))
  expect(Buffer.concat(stored).toString() + JSON.stringify([schedule, await mesh.jobs()])).not.toMatch(
    /s3cret|variablesKey/,
  )
  await mesh.changeSchedule('yearly', 'remove')
  await expect.poll(() => mesh.fs.glob('/.jobs/*/program').catch(error => error.code)).toBe('NOT_FOUND')
})

test('functions of queries take their packages and modules into submitted programs, detached jobs and the REPL', async () => {
  using folder = project({
    'package.json': '{ "type": "module" }',
    'rated.ts': `
      import { udf } from 'shoal'
      import double from 'double'
      export const rated = udf('INTEGER', (n: number) => double(n) + Number(process.env.RATE))`,
    'job.ts': `
      import { udf } from 'shoal'
      import { rated } from './rated.ts'
      export default async mesh => {
        const names = mesh.broadcast(['zero', 'one'])
        const named = udf('VARCHAR', (n: number) => (console.log('naming', n), names.value[n].trim()))
        const query = n => mesh.sql('select rated($1) as r, named($1) as n', { values: [n], functions: { rated, named } })
        console.log(JSON.stringify(await query(0).collect()))
        console.log(JSON.stringify(await (await query(1).detached().collect()).result()))
        await query(2).collect()
      }`,
  })
  folder.install('double', { main: 'index.js' }, { 'index.js': 'module.exports = n => 2 * n' })
  const { stdout, stderr } = await folder.shoal(['submit', 'job.ts', '--wait', '--env', 'RATE'], {
    RATE: '19',
  })
  expect(stdout).toMatch(/\[{"r":19,"n":"zero"}]\n[^]*\[{"r":21,"n":"one"}]/)
  expect(stdout + stderr).toContain('naming 0')
  expect(stderr).toMatch(/reading 'trim'.*job\.ts:6/)

  const lines = [
    `import { udf } from 'shoal'`,
    `import double from 'double'`,
    'let extra = 1',
    `const f = udf('INTEGER', (n: number) => double(n) + extra)`,
    `const frame = mesh.sql('select 3 as n').toDF().select(e => ({ n: f(e.n) }))`,
    'await frame.collect()',
    'extra = 2',
    'await frame.collect()',
  ]
  const repl = await folder.shoal(['repl'], {}, `${lines.join('\n')}\n`)
  expect(repl).toMatchObject({ stdout: '[ { n: 7 } ]\n2\n[ { n: 8 } ]\n', stderr: '' })
})

test('--replace ends the run of that name unless it is refused, and a submission without it points to it', async () => {
  using folder = project({
    'endless.ts': 'setInterval(() => {}, 1_000)',
    'short.ts': '',
    'bad.ts': 'const = 2',
  })
  await using mesh = await cluster().connect()
  const old = await folder.submit('endless.ts')
  const submit = (...args: string[]) => folder.shoal(['submit', ...args, '--name', 'endless.ts', '--wait'])
  expect(await submit('short.ts')).toMatchObject({ code: 0, stderr: expect.stringContaining('--replace') })
  expect(await submit('bad.ts', '--replace')).toMatchObject({ code: 1 })
  expect(await runOf(mesh, old)).toMatchObject({ status: 'running' })
  expect((await submit('short.ts', '--replace')).stderr).toContain(`run ${old} of endless.ts is replaced`)
  expect(await runOf(mesh, old)).toMatchObject({ status: 'cancelled' })
})
