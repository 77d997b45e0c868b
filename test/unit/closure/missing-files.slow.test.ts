import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { createLocal } from '../../../src/index.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'

/** Warnings about files that a module uses when it runs on workers. */

const project = new PackageFolder()
afterAll(() => project[Symbol.dispose]())
project.write('data/0.txt', '')
let programs = 0

async function warningsOf(text: string, files: string[] = []): Promise<string[]> {
  const { f } = await project.program<{ f: () => unknown }>(
    `program${programs++}.mjs`,
    `import { existsSync, readdirSync } from 'node:fs'\nimport { join } from 'node:path'\n${text}\nexport { f }`,
  )
  const warnings: string[] = []
  const runtimeEnv = { files: files.map(file => join(project.directory, file)) }
  await using mesh = createLocal({ runtimeEnv, onWarning: warning => warnings.push(warning) })
  await mesh.range(1).map(f).collect()
  return warnings
}

test.each([
  'const f = n => existsSync(join(import.meta.dirname, `data`, `${n}.txt`))',
  'const f = n => existsSync(new URL(`./data/${n}.txt`, import.meta.url))',
  `const f = () => readdirSync(join(import.meta.dirname, 'data'))`,
])('a file that does not travel causes a warning, until runtimeEnv.files sends it: %s', async text => {
  expect(await warningsOf(text)).toEqual([
    expect.stringMatching(/:3: .*built from import\.meta.*runtimeEnv\.files$/),
  ])
  expect(await warningsOf(text, ['data'])).toEqual([])
  expect(await warningsOf(text, ['data/*.txt'])).toEqual([])
})

test.each([
  `const f = () => existsSync(join(import.meta.dirname, 'data', '0.txt'))`,
  `const DIR = import.meta.dirname, f = () => import.meta.main || existsSync(join(DIR, 'data/0.txt'))`,
  `const f = () => import.meta.url.length\nexport const other = name => existsSync(join(import.meta.dirname, name))`,
])('a file that travels, or that the job does not use, causes none: %s', async text => {
  expect(await warningsOf(text)).toEqual([])
})
