/**
 * Uses a running mesh as a new client would: it joins, copies files in both directions, and runs and submits programs that have
 * packages, modules and files of their own. It is meant for Windows, where the tests cannot run because they start peers.
 *
 *     node scripts/test/check-client.ts CODE [FOLDER]
 *
 * CODE is from `shoal invite`. FOLDER has the Shoal to check, by default this checkout.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

const COMMAND_TIMEOUT_MS = 120_000
const STORE = 'node_modules/.pnpm'

const PROJECT: Record<string, string> = {
  'package.json': '{ "type": "module" }',
  [`${STORE}/front/node_modules/@acme/front/package.json`]:
    '{ "name": "@acme/front", "version": "1.0.0", "main": "lib/index.js", "dependencies": { "back": "*" } }',
  [`${STORE}/front/node_modules/@acme/front/lib/index.js`]: "exports.ask = n => require('back') + n",
  [`${STORE}/back/node_modules/back/package.json`]: '{ "name": "back", "version": "1.0.0" }',
  [`${STORE}/back/node_modules/back/index.js`]: "module.exports = 'back '",
  'node_modules/plug-in/package.json': '{ "name": "plug-in", "version": "1.0.0" }',
  'node_modules/plug-in/index.js': "module.exports = 'plugged'",
  'data/a.csv': 'n\n1\n2\n',
  'data/[old] ones/b.csv': 'n\n4\n',
  'models/en/words.txt': 'words',
  'lib/unit.json': '"kg"',
  'lib/label.txt': 'label',
  // Workers must run this module, because a WeakMap cannot be copied.
  'lib/state.js': `
    import { readFileSync } from 'node:fs'
    import { ask } from '@acme/front'
    import unit from './unit.json' with { type: 'json' }
    const label = readFileSync(new URL('./label.txt', import.meta.url), 'utf8')
    export const texts = new WeakMap([[Object, ask(label) + ' ' + unit]])`,
  'shipping.js': `
    import assert from 'node:assert/strict'
    import { ask } from '@acme/front'
    import { connect } from 'shoal'
    import { texts } from './lib/state.js'
    await using mesh = await connect({ runtimeEnv: { packages: ['plug-in'], files: [process.argv[2]] } })
    const run = async (input, task) => (await mesh.parallelize([input], 1).mapAsync(task).collect())[0]
    assert.equal(await run(1, n => ask(n)), 'back 1')
    assert.equal(await run(2, async n => (await import('@acme/front')).ask(n)), 'back 2')
    assert.equal(await run('plug-in', async name => (await import(name)).default), 'plugged')
    assert.equal(await run(0, () => texts.get(Object)), 'back label kg')
    assert.equal(await run('models/en/words.txt', async path => (await import('node:fs')).readFileSync(path, 'utf8')), 'words')
    await assert.rejects(run(0, () => assert.fail('on purpose')), ({ stack }) => /shipping\\.js:\\d+/.test(stack))`,
  'saving.js': `export default mesh => mesh.sql('SELECT 1 AS n').saveAsTable(process.argv.at(-1))`,
  'reading.js': `
    import assert from 'node:assert/strict'
    import { join, resolve } from 'node:path'
    import { pathToFileURL } from 'node:url'
    import { ask } from '@acme/front'
    import { connect, createLocal } from 'shoal'
    const file = join('data', 'a.csv')
    for (const open of [connect, createLocal]) {
      await using mesh = await open()
      const lines = path => mesh.textFile(path).collect()
      for (const path of ['file:' + file, 'file:' + resolve(file), pathToFileURL(file).href, 'file:' + join('data', '*.csv')])
        assert.deepEqual(await lines(path), ['n', '1', '2'], path)
      assert.deepEqual(await lines('file:' + resolve('data')), ['n', '4', 'n', '1', '2'])
      assert.deepEqual(await lines('file:' + join('data', '*', 'b.csv')), ['n', '4'])
      assert.deepEqual(await mesh.sql("SELECT sum(n)::INT AS n FROM 'file:" + file + "'").collect(), [{ n: 3 }])
      assert.deepEqual(await mesh.sql("FROM delta_scan('file:" + resolve('table') + "')").collect(), [{ n: 1 }])
      await mesh.range(1).map(n => ask(n)).saveAsTextFile(process.argv[2])
      assert.deepEqual(await lines(process.argv[2]), ['back 0'])
      const stream = mesh.newFiles('file:' + join('data', '*.csv'), { checkpoint: process.argv[2].split('/')[1] })
      const batches = []
      for await (const batch of stream) batches.push(await mesh.textFile(batch.paths).collect())
      assert.deepEqual(batches, [['n', '1', '2']])
    }`,
  'submitted.js': `
    import { readFileSync } from 'node:fs'
    import { ask } from '@acme/front'
    import { texts } from './lib/state.js'
    export default async mesh => {
      const row = () => [ask(1), texts.get(Object), readFileSync('models/en/words.txt', 'utf8')].join()
      await mesh.range(1).map(row).saveAsTextFile(process.argv.at(-1))
    }`,
}

const [code, library = fileURLToPath(new URL('../..', import.meta.url))] = process.argv.slice(2)
assert(code !== undefined, 'usage: node scripts/test/check-client.ts CODE [FOLDER]')
const project = mkdtempSync(join(tmpdir(), 'shoal client '))
const inMesh = `/${basename(project).replaceAll(' ', '-')}`

function place(path: string): string {
  mkdirSync(dirname(join(project, path)), { recursive: true })
  return join(project, path)
}

function node(...args: string[]): string {
  console.log(`node ${args.join(' ').replace(code!, 'CODE')}`)
  const options = { cwd: project, encoding: 'utf8', timeout: COMMAND_TIMEOUT_MS } as const
  const { status, stdout, stderr, error } = spawnSync(process.execPath, args, options)
  assert(status === 0, error ?? stderr)
  return stdout
}

function shoal(...args: string[]): string {
  return node('node_modules/shoal/bin/shoal.js', ...args)
}

try {
  // As git checks files out on Windows, and as pnpm links packages there.
  for (const [path, text] of Object.entries(PROJECT))
    writeFileSync(place(path), text.replaceAll('\n', '\r\n'))
  symlinkSync(resolve(library), place('node_modules/shoal'), 'junction')
  symlinkSync(place(`${STORE}/front/node_modules/@acme/front`), place('node_modules/@acme/front'), 'junction')
  symlinkSync(place(`${STORE}/back/node_modules/back`), place(`${STORE}/front/node_modules/back`), 'junction')

  shoal('join', code, '--client', '--dir', '.')
  shoal('join', '--dir', '.')

  shoal('fs', 'mkdir', inMesh)
  shoal('fs', 'put', join('.', 'data'), `${inMesh}/data`)
  shoal('fs', 'get', `${inMesh}/data`, 'copy')
  shoal('fs', 'get', `${inMesh}/data/a.csv`, `models${sep}`)
  shoal('fs', 'sync', `${inMesh}/data`, `file:${join(project, 'synced')}`)
  for (const path of ['copy/[old] ones/b.csv', 'synced/[old] ones/b.csv'])
    assert.equal(readFileSync(place(path), 'utf8'), 'n\r\n4\r\n')
  assert.equal(readFileSync(place('models/a.csv'), 'utf8'), 'n\r\n1\r\n2\r\n')

  const models = join('models', '*', '*.txt')
  node('shipping.js', models)
  shoal('run', 'saving.js', `${inMesh}/table`)
  shoal('fs', 'get', `${inMesh}/table`, 'table')
  node('reading.js', `${inMesh}/saved`)
  shoal('submit', '--wait', '--files', models, 'submitted.js', `${inMesh}/submitted`)
  assert.equal(shoal('fs', 'cat', `${inMesh}/submitted/part-*`), 'back 1,back label kg,words\n')
  shoal('fs', 'rm', '--recursive', inMesh)
  console.log('The client works.')
} finally {
  rmSync(project, { recursive: true, force: true, maxRetries: 5 })
}
