import { execFile } from 'node:child_process'
import { globSync } from 'node:fs'
import { cp, readdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { parse } from 'acorn'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { KernelClient } from '../../../scripts/lecture/kernel-client.ts'
import { importedPackages } from '../../../scripts/package/imports.ts'
import { shoal } from '../../support/cli/cli-process.ts'
import { kernelCommand, textOf } from '../../support/cli/notebook-cells.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { hasBrowser, sees, useBrowser } from '../../support/web/use-browser.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const MODULES = join(ROOT, 'node_modules')
/** Provides this checkout's Node and tsc. npx prefers the installed `shoal`. */
const PATH = `${join(MODULES, '.bin')}${delimiter}${process.env['PATH']}`
const OLD_NODE =
  'data:text/javascript,' +
  encodeURIComponent(`
  Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '24.21.0' } })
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

const FAILING_JOB = `export default async mesh => {
  await mesh.range(1).map(function spin() {
    let sum = 0
    for (let i = 0; i < 3e8; i++) sum ^= i
    return sum
  }).collect()
  const failed = await mesh.range(1).map(() => {
    throw new Error('planted')
  }).collect().catch(error => error)
  const refused = await mesh.parallelize(['text']).sum().catch(error => error)
  console.log(JSON.stringify([failed.stack, refused.stack]))
}
`

/** Its helper holds an object that cannot be copied, so workers run that module, and give it their own library. */
const SOURCE_CLIENT = {
  'helper.ts': `
    import { ShoalError } from ${JSON.stringify(join(ROOT, 'src/index.ts'))}
    const names = new (class { #name = ShoalError.name; of(x) { return this.#name + x } })()
    export const label = x => names.of(x)`,
  'client.ts': `
    import { connect } from ${JSON.stringify(join(ROOT, 'src/index.ts'))}
    import { label } from './helper.ts'
    await using mesh = await connect()
    console.log(...(await mesh.range(2).map(x => label(x)).collect()))`,
}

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
  await run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', `./${tarball}`, ...types], {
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

  test('depends on exactly what its code and its types import', async () => {
    const root = join(folder.path, 'node_modules/shoal')
    const { dependencies, optionalDependencies } = await readJson(root, 'package.json')
    const files = globSync('{bin,dist}/**/*.{js,cjs,d.ts}', { cwd: root }).map(file => join(root, file))
    expect(Object.keys({ ...dependencies, ...optionalDependencies }).sort()).toEqual(importedPackages(files))
  })

  test('brings no install script, which would make pnpm fail', async () => {
    const { packages } = await readJson(folder.path, 'package-lock.json')
    expect(Object.keys(packages).filter(path => packages[path].hasInstallScript)).toEqual([])
  })

  test("has the tested versions of all direct dependencies, and of DuckDB's family", async () => {
    const { packages } = await readJson(folder.path, 'package-lock.json')
    const { dependencies, optionalDependencies } = TESTED['']
    const direct = Object.keys({ ...dependencies, ...optionalDependencies })
    for (const name of direct) {
      const { version } =
        packages[`node_modules/shoal/node_modules/${name}`] ?? packages[`node_modules/${name}`]
      expect(version, name).toBe(TESTED[`node_modules/${name}`].version)
    }
    const family = Object.keys(packages).filter(path => path.includes('@duckdb'))
    expect(family.length).toBeGreaterThan(2)
    for (const path of family)
      expect(packages[path].version, path).toBe(TESTED[path.replace('node_modules/shoal/', '')]?.version)
    expect(Object.values(packages).filter(({ link }) => link === true)).toEqual([])
  })

  test("bundles the tested versions of libp2p's and Parquet's families, with their licences", async () => {
    const notices = await readFile(
      join(folder.path, 'node_modules/shoal/dist/THIRD_PARTY_LICENSES.txt'),
      'utf8',
    )
    const tested = Object.entries(TESTED).map(
      ([path, { name, version }]) => `${name ?? path.split('node_modules/').at(-1)} ${version}`,
    )
    const family = notices.match(/(?<==\n).*(libp2p|multiformats|hyparquet).*/g)
    expect(family.length).toBeGreaterThan(20)
    expect(tested).toEqual(expect.arrayContaining(family))
    expect(notices).toContain((await readFile(join(MODULES, 'zod/LICENSE'), 'utf8')).trim())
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

  describe('with a mesh', () => {
    const program = () => join(folder.path, 'node_modules/shoal/bin/shoal.js')
    const command = (args, input) => shoal(args, { cwd: folder.path, program: program(), input })

    beforeAll(() => inside('npx', 'shoal', 'up', '--peers', '1'))
    afterAll(() => inside('npx', 'shoal', 'down'))

    test('runs a program and a job', async () => {
      expect(JSON.parse(await inside('node', 'program.ts'))).toEqual([
        [0, 60],
        [1, 75],
      ])
      expect(await inside('npx', 'shoal', 'run', 'job.ts')).toBe('10\n')
    })

    test('serves the web UI', async () => {
      const { url, token } = JSON.parse(await inside('npx', 'shoal', 'open', '--json'))
      expect(await (await fetch(`${url}?token=${token}`)).text()).toContain('/page/rdd/events/job-viewer.js')
      const query = { method: 'POST', headers: { accept: 'text/csv' }, body: '{"sql": "select 42 as n"}' }
      expect(await (await fetch(`${url}api/v1/sql?token=${token}`, query)).text()).toBe('n\n42\n')
      if (!hasBrowser) return
      await sees(await open(`${url}how?token=${token}`), 'The leader makes a plan')
      await (await open(`${url}sql?token=${token}`)).getByRole('textbox', { name: 'SQL' }).waitFor()
    })

    test("names the user's lines in errors and profiles", async () => {
      await writeFile(join(folder.path, 'failing.ts'), FAILING_JOB)
      const { stdout, stderr } = await command(['run', '--profile', 'profiles', 'failing.ts'])
      const places = JSON.parse(stdout).map(stack => stack.match(/(?<=^ +at .*\/)[^/]+?:\d+/gm))
      expect(places).toEqual([['failing.ts:8', 'failing.ts:7'], ['failing.ts:10']])
      expect(stderr).toMatch(/spin +failing\.ts:2\n/)
    })

    test('runs the REPL', async () => {
      const input =
        "import { Mesh } from 'shoal'\nawait mesh.range(5).map(x => x * 2).sum()\nmesh instanceof Mesh\n"
      expect(await command(['repl'], input)).toMatchObject({ stdout: '20\ntrue\n' })
    })

    test('explains a method in the REPL, and completes by type without TypeScript', async () => {
      const help = await command(['repl'], '.help df.sample\n')
      expect(help.stdout).toMatch(/^DataFrame\.sample\n[^]*\/\/ → /)
      await using kernel = await KernelClient.start({ cwd: folder.path, argv: kernelCommand(program()) })
      await kernel.run(`const df = mesh.sql('select 1 as one').toDF()`)
      const code = `df.groupBy('one').agg(e => ({ n: e.`
      const complete = () => kernel.ended(kernel.send('complete_request', { code, cursor_pos: code.length }))
      await expect.poll(async () => (await complete()).reply.matches, { timeout: 90_000 }).toEqual(['one'])
    })

    test('runs a notebook, which completes from its types', async () => {
      await symlink(join(MODULES, 'typescript'), join(folder.path, 'node_modules/typescript'))
      await using kernel = await KernelClient.start({ cwd: folder.path, argv: kernelCommand(program()) })
      expect(textOf(await kernel.run('await mesh.range(5).sum()'))).toBe('10')
      const code = 'mesh.range(3).map(total => ({ total })).map(row => row.'
      const complete = () => kernel.ended(kernel.send('complete_request', { code, cursor_pos: code.length }))
      await expect.poll(async () => (await complete()).reply.matches, { timeout: 90_000 }).toEqual(['total'])
    })

    test('runs the modules of a client that uses the sources', async () => {
      for (const [name, text] of Object.entries(SOURCE_CLIENT)) await writeFile(join(folder.path, name), text)
      expect(await inside('node', 'client.ts')).toBe('ShoalError0 ShoalError1\n')
    })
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
  const text = 'shoal needs Node 26.13 or newer; this is Node 24.21.0.'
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
