import { execFile } from 'node:child_process'
import { cp, readdir, readFile, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { parse } from 'acorn'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { tempFolder } from '../../support/temp-folder.ts'
import { hasBrowser, sees, useBrowser } from '../../support/web/use-browser.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const MODULES = join(ROOT, 'node_modules')
/** Provides this checkout's Node and tsc. npx prefers the installed `shoal`. */
const PATH = `${join(MODULES, '.bin')}${delimiter}${process.env['PATH']}`
const OLD_NODE =
  'data:text/javascript,' +
  encodeURIComponent(`
  Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '22.9.0' } })
`)
const readJson = async (...path: string[]) => JSON.parse(await readFile(join(...path), 'utf8'))
const { packages: TESTED } = await readJson(ROOT, 'package-lock.json')
const run = promisify(execFile)
const open = useBrowser()

const PROGRAM = `
import { connect, type Pair } from 'shoal'
await using mesh = await connect()
const factor = 3
const sums: Pair<number, number>[] = await mesh
  .range(0, 10, 1, 4)
  .map(x => [x % 2, x * factor] as const)
  .reduceByKey((a, b) => a + b)
  .sortByKey()
  .collect()
console.log(JSON.stringify(sums))
`

const JOB = `
import type { Mesh } from 'shoal'
export default async (mesh: Mesh) => {
  // For validate, Shoal itself passes a function to tasks, here from inside node_modules.
  await mesh.fs.put('/in.txt', 'a')
  for await (const _ of mesh.newFiles('/in.txt', { checkpoint: 'c', validate: paths => mesh.textFile(paths) }))
    console.log(await mesh.range(5).sum())
}
`

const PROBE_SOURCES = `
import { Mesh } from 'shoal'
console.log(Mesh === (await import(${JSON.stringify(join(ROOT, 'src/index.ts'))})).Mesh)
`

let folder: Awaited<ReturnType<typeof tempFolder>>

/** Beside other tests, the build and the installation take three minutes, which is close to the default. */
const INSTALL_TIMEOUT_MS = 600_000

/** Installs the tarball as a user does. Its other packages come from the registry, and nothing links to the checkout. */
beforeAll(async () => {
  folder = await tempFolder('package')
  const env = { ...process.env, PATH }
  // `npm ci` has built `dist`, but perhaps before the last edit.
  await run('npm', ['pack', '--pack-destination', folder.path], { cwd: ROOT, env, maxBuffer: 2 ** 26 })
  const [tarball] = await readdir(folder.path)
  await writeFile(join(folder.path, 'package.json'), '{ "type": "module" }')
  const types = ['@types/node', '@types/pg', 'pg'].map(
    name => `${name}@${TESTED[`node_modules/${name}`].version}`,
  )
  await run('npm', ['install', '--no-audit', '--no-fund', `./${tarball}`, ...types], {
    cwd: folder.path,
    env,
  })
  await writeFile(join(folder.path, 'program.ts'), PROGRAM)
  await writeFile(join(folder.path, 'job.ts'), JOB)
}, INSTALL_TIMEOUT_MS)

afterAll(async () => {
  await folder?.[Symbol.asyncDispose]()
})

describe('the installed package', () => {
  const inside = async (command: string, ...args: string[]): Promise<string> =>
    (await run(command, args, { cwd: folder.path, env: { ...process.env, PATH } })).stdout

  test("has the tested versions of all direct dependencies, and of libp2p's family", async () => {
    const { packages } = await readJson(folder.path, 'package-lock.json')
    const { dependencies, optionalDependencies } = TESTED['']
    const direct = Object.keys({ ...dependencies, ...optionalDependencies })
    for (const name of direct) {
      const { version } =
        packages[`node_modules/shoal/node_modules/${name}`] ?? packages[`node_modules/${name}`]
      expect(version, name).toBe(TESTED[`node_modules/${name}`].version)
    }
    const family = Object.keys(packages).filter(path => /libp2p|multiformats|hyparquet|@duckdb/.test(path))
    expect(family.length).toBeGreaterThan(25)
    for (const path of family)
      expect(packages[path].version, path).toBe(TESTED[path.replace('node_modules/shoal/', '')]?.version)
    expect(Object.values(packages).filter(({ link }) => link === true)).toEqual([])
  })

  test('includes types that need no skipLibCheck, DOM or optional package', async () => {
    const strict = ['--noEmit', '--strict', '--module', 'nodenext', '--types', 'node', '--listFiles']
    for (const target of [['esnext'], ['es2024', '--lib', 'es2024']]) {
      const files = await inside('tsc', ...strict, '--target', ...target, 'program.ts')
      expect(files).toContain('shoal/dist/index.d.ts')
      expect(files).not.toMatch(/@duckdb|@aws-sdk/)
    }
  })

  test('has examples/nightly, which compiles under strict without skipLibCheck', async () => {
    await cp(join(folder.path, 'node_modules/shoal/examples/nightly'), join(folder.path, 'nightly'), {
      recursive: true,
    })
    expect(await inside('tsc', '--project', 'nightly')).toBe('')
  })

  test('runs a mesh, a program and a job, and serves the web UI', async () => {
    await inside('npx', 'shoal', 'up', '--peers', '1')
    try {
      expect(JSON.parse(await inside('node', 'program.ts'))).toEqual([
        [0, 60],
        [1, 75],
      ])
      expect(await inside('npx', 'shoal', 'run', 'job.ts')).toBe('10\n')
      const { url, token } = JSON.parse(await inside('npx', 'shoal', 'open', '--json'))
      expect(await (await fetch(`${url}?token=${token}`)).text()).toContain('/page/rdd/events/job-viewer.js')
      const query = { method: 'POST', headers: { accept: 'text/csv' }, body: '{"sql": "select 42 as n"}' }
      expect(await (await fetch(`${url}api/v1/sql?token=${token}`, query)).text()).toBe('n\n42\n')
      if (!hasBrowser) return
      await sees(await open(`${url}how?token=${token}`), 'The leader makes a plan')
      await (await open(`${url}sql?token=${token}`)).getByRole('textbox', { name: 'SQL' }).waitFor()
    } finally {
      await inside('npx', 'shoal', 'down')
    }
  })

  test('can also be loaded with require()', async () => {
    expect(await inside('node', '--print', "typeof require('shoal').connect")).toBe('function\n')
  })
})

test('a checkout runs its sources, so edits need no build', async () => {
  const { stdout } = await run(process.execPath, ['--input-type=module', '--eval', PROBE_SOURCES], {
    cwd: join(ROOT, 'examples'),
  })
  expect(stdout).toBe('true\n')
})

test('bin/library.js has the same exports as src/index.ts', async () => {
  const files = ['bin/library.js', 'src/index.ts'].map(file => pathToFileURL(join(ROOT, file)).href)
  const [library, sources] = await Promise.all(files.map(url => import(url) as Promise<object>))
  expect({ ...library }).toEqual({ ...sources })
})

test('the command and the library both tell an older Node which version they need', async () => {
  const text = 'shoal needs Node 24.12 or newer; this is Node 22.9.0.'
  const asOld = async (...args: string[]): Promise<string> => {
    const failed = run(process.execPath, ['--import', OLD_NODE, ...args], { cwd: ROOT })
    return await failed.then(
      () => 'it ran',
      (error: { stderr: string }) => error.stderr,
    )
  }
  expect(await asOld('bin/shoal.js', 'status')).toBe(`error NODE_TOO_OLD: ${text}\n`)
  const said = await asOld('--input-type=module', '--eval', "import 'shoal'")
  expect(said).toContain(`Error: ${text}\n`)
  expect(said).toContain("code: 'NODE_TOO_OLD'")
})

test('the files that run before the version check use only ES2022 syntax', async () => {
  const plain = (await readdir(join(ROOT, 'bin'))).map(name => `bin/${name}`)
  for (const file of [
    ...plain,
    'scripts/build.js',
    'scripts/require-node.js',
    'tools/runtime/shoal.js',
    'tools/runtime/link-node.js',
  ]) {
    const code = await readFile(join(ROOT, file), 'utf8')
    const sourceType = file.endsWith('.cjs') ? 'commonjs' : 'module'
    expect(() => parse(code, { ecmaVersion: 2022, sourceType, allowHashBang: true }), file).not.toThrow()
  }
})

test('allowScripts lists every package with an install script, so npm does not warn', async () => {
  const manifest = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')) as {
    allowScripts: Record<string, boolean>
  }
  const { packages } = JSON.parse(await readFile(join(ROOT, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { hasInstallScript?: boolean }>
  }
  const scripted = Object.keys(packages).filter(path => packages[path]?.hasInstallScript === true)
  const names = scripted.map(path => path.slice(path.lastIndexOf('node_modules/') + 'node_modules/'.length))
  expect(Object.keys(manifest.allowScripts).toSorted()).toEqual(names.toSorted())
})
