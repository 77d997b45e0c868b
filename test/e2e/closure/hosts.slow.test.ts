import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { commandEnvironment } from '../../support/cli/cli-process.ts'
import { OwnProject } from '../../support/closure/own-project.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const ROOT = join(import.meta.dirname, '../../..')
const cluster = useCluster(1)

/** Runs a command in the project. @returns its stderr, which is empty if it succeeded */
function failureOf(project: OwnProject, command: string, ...args: string[]): string {
  const options = { cwd: project.directory, env: commandEnvironment(), timeout: 60_000 }
  const { status, stderr } = spawnSync(command, args, options)
  return status === 0 ? '' : String(stderr)
}

test('jobs run in a realm of their own, as under Jest, and their results belong to it', async () => {
  using project = new OwnProject()
  project.write(
    'main.js',
    `import { stat } from 'node:fs/promises'
    import { connect, createLocal } from 'shoal'
    for (const open of [createLocal, connect]) {
      const warnings = []
      const mesh = await open({ onWarning: text => warnings.push(text) })
      const [own, ofNode] = [new Map([[1, new Date(5)]]), structuredClone(new Set([1]))]
      const rows = mesh.parallelize([1]).map(n => ({ at: own.get(n), made: new Date(n), has: ofNode.has(n) }))
      const [row] = await rows.collect()
      const isOwn = [Object.getPrototypeOf(row) === Object.prototype, row.made.constructor === Date]
      const { type } = await mesh.sql('select typeof(made) as type from t', { tables: { t: rows } }).first()
      const missing = await mesh.textFile('file:missing.txt').count().catch(error => error.code)
      const rejected = await mesh.parallelize(['/missing']).forEach(path => stat(path)).catch(error => error.message)
      console.log('REPORT', JSON.stringify({ row, isOwn, type, missing, rejected, warnings }))
      await mesh.close()
    }`,
  )
  const args = ['--experimental-vm-modules', join(ROOT, 'test/support/closure/in-context-main.ts'), 'main.js']
  const report = {
    row: { at: new Date(5).toJSON(), made: new Date(1).toJSON(), has: true },
    isOwn: [true, true],
    type: expect.stringContaining('TIMESTAMP'),
    missing: 'LOCAL_FILE',
    rejected: expect.stringMatching(/^Error: ENOENT/),
    warnings: [],
  }
  expect(await project.run('node', args, cluster())).toEqual([report, report])
})

test('a loader that passes `jest` to modules, and cannot load ES modules, is told the flag', () => {
  using project = new OwnProject()
  const program = "globalThis.jest = {}; require('shoal')"
  expect(failureOf(project, process.execPath, '-e', program)).toContain(
    'NODE_OPTIONS=--experimental-vm-modules jest',
  )
  expect(failureOf(project, process.execPath, '--experimental-vm-modules', '-e', program)).toBe('')
})

test.each([
  ['main.mjs', 'esm'],
  ['main.mjs', 'cjs'],
  ['main.cjs', 'esm'],
  ['main.cjs', 'cjs'],
])('%s, bundled with Shoal as %s, is told to keep it external', (entry, format) => {
  using project = new OwnProject()
  project.write('main.mjs', "import { lit } from 'shoal'; lit(1)")
  project.write('main.cjs', "require('shoal').lit(1)")
  const out = format === 'esm' ? 'out.mjs' : 'out.cjs'
  const esbuild = [join(ROOT, 'node_modules/.bin/esbuild'), entry, '--bundle', '--platform=node'] as const
  const failure =
    failureOf(project, ...esbuild, `--format=${format}`, `--outfile=${out}`) ||
    failureOf(project, process.execPath, out)
  expect(failure).toMatch(
    /Keep Shoal external|Error: Shoal cannot run inside a bundle.*serverExternalPackages: \['shoal'\]/,
  )
})

test('a bundle of Next.js uses node:crypto, and gets advice for a schema that works', async () => {
  using project = new OwnProject()
  // Turbopack gives each import a sealed object of getters, and each module a function.
  project.write(
    '.next/chunk.js',
    `import crypto from 'node:crypto'
    import { connect, everywhere } from 'shoal'
    import * as zod from 'zod'
    function namespace(exports) {
      const made = Object.defineProperties({}, { __esModule: { value: true }, [Symbol.toStringTag]: { value: 'Module' } })
      for (const key in exports) Object.defineProperty(made, key, { enumerable: true, get: () => exports[key] })
      return Object.seal(made)
    }
    await (async (a, b) => {
      await using mesh = await connect()
      const run = fn => Promise.try(() => mesh.parallelize(['4']).map(fn).first()).catch(error => error.message)
      const [plain, made] = [b.z.coerce.number(), everywhere(() => b.z.coerce.number())]
      const hash = await run(text => (0, a.createHash)('md5').update(text).digest('hex'))
      console.log('REPORT', JSON.stringify([hash, await run(text => plain.parse(text)), await run(text => made.parse(text))]))
    })(namespace({ ...crypto, default: crypto }), namespace(zod))`,
  )
  project.write('server.js', "import './.next/chunk.js'")
  expect(await project.run('node', ['server.js'], cluster())).toEqual([
    ['a87ff679a2f3e71d9181a67b7542122c', expect.stringMatching(/serverExternalPackages.*everywhere\(/), 4],
  ])
})

describe('a runtime that only claims to be Node', () => {
  const claiming = (name: string): string => `--import=data:text/javascript,process.versions.${name}='1.2.3'`

  test.each(['Bun', 'Deno'])('%s cannot run commands', name => {
    using project = new OwnProject()
    const args = [claiming(name.toLowerCase()), join(ROOT, 'bin/shoal.js'), '--version']
    expect(failureOf(project, process.execPath, ...args)).toContain(
      `Shoal needs Node, and this is ${name} 1.2.3`,
    )
  })

  test.each(["import('shoal')", "require('shoal')"])('Bun cannot %s', program => {
    using project = new OwnProject()
    expect(failureOf(project, process.execPath, claiming('bun'), '-e', program)).toContain(
      'this is Bun 1.2.3',
    )
  })

  test('Deno runs local SQL, and is named by what fails', async () => {
    using project = new OwnProject()
    project.write(
      'main.js',
      `import { connect, createLocal, createPeer } from 'shoal'
      await using mesh = createLocal()
      const attempts = [() => mesh.sql('select 1 as a').first(), () => mesh.range(0, 1).map(n => n).sum(), connect, createPeer]
      console.log('REPORT', JSON.stringify(await Promise.all(attempts.map(fn => Promise.try(fn).catch(error => error.message)))))`,
    )
    const named = expect.stringContaining('Shoal needs Node, and this is Deno 1.2.3')
    expect(await project.run('node', [claiming('deno'), 'main.js'])).toEqual([
      [{ a: 1 }, named, named, named],
    ])
  })
})
