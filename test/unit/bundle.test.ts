import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as fc from 'fast-check'
import { build } from 'rolldown'
import { expect, test } from 'vitest'
import { licenceNotices } from '../../scripts/package/licences.ts'
import { msgpackrWithoutAddon } from '../../scripts/package/without-addon.ts'
import { CHECKOUT, isBundled, PACKAGE } from '../support/package/tested-package.ts'
import { tempFolder } from '../support/temp-folder.ts'

test.runIf(isBundled)('the bundle has each module that the sources load by path', () => {
  const loaded = globSync('**/*.ts', { cwd: join(CHECKOUT, 'src') }).flatMap(file => {
    const calls = readFileSync(join(CHECKOUT, 'src', file), 'utf8').matchAll(
      /moduleBeside\(\s*import\.meta\.url,\s*'(.*?)'/g,
    )
    return Array.from(calls, ([, name]) => join(dirname(file), name))
  })
  expect(loaded).toContain('node/executor/worker/task-worker')
  expect(loaded.filter(path => !existsSync(join(PACKAGE, 'dist', `${path}.js`)))).toEqual([])
})

test('a package is bundled only with the text of its licence', async () => {
  await using folder = await tempFolder('licences')
  const root = join(folder.path, 'node_modules/outer/node_modules/@scope/inner')
  mkdirSync(root, { recursive: true })
  writeFileSync(
    join(root, 'package.json'),
    '{ "name": "@scope/inner", "version": "1.2.3", "license": "MIT" }',
  )
  const files = [join(root, 'lib/a.js'), join(root, 'b.js')]
  expect(() => licenceNotices(files)).toThrow('@scope/inner cannot be bundled')

  writeFileSync(join(root, 'LICENSE.md'), 'The terms.\n')
  expect(licenceNotices(files).split(/=+\n/).slice(1)).toEqual(['@scope/inner 1.2.3\n\nThe terms.\n'])
})

test('the bundle decodes every string of a message without an addon', async () => {
  await using folder = await tempFolder('wire')
  const file = join(folder.path, 'wire.mjs')
  const input = join(CHECKOUT, 'src/base/transport/wire.ts')
  await build({ input, platform: 'node', plugins: [msgpackrWithoutAddon()], output: { file } })
  const { pack, unpack } = await import(pathToFileURL(file).href)

  const text = fc.oneof(
    fc.string({ unit: 'binary-ascii', maxLength: 300, size: 'max' }),
    fc.string({ unit: 'binary' }),
    fc.string(),
    fc.constantFrom(0, 28, 70, 300, 70_000).map(length => `\uFEFF${'a'.repeat(length)}`),
  )
  const bytes = fc.uint8Array().map(each => Buffer.from(each))
  const other = fc.oneof(fc.integer(), fc.constantFrom(null, true, 0.1, 200, -200, 40_000, 2 ** 40), bytes)
  const row = fc.array(fc.tuple(text, other)).map(pairs => ({ pairs, größe: pairs.length }))
  const check = (value: unknown): void => {
    const message = Buffer.from(pack(value))
    expect(unpack(message)).toEqual(value)
    expect(() => unpack(message.subarray(0, -1))).toThrow(/end of|outside the bounds/)
  }
  await fc.assert(fc.property(fc.tuple(fc.array(row), text), check))
  check(Array.from({ length: 2_000 }, (_, index) => ({ path: `/table/part-${index}`, index })))
})
