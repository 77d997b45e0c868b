import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { licenceNotices } from '../../scripts/package/licences.ts'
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
