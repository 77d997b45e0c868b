import { execFile } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { tempFolder } from '../../support/temp-folder.ts'

const HOOKS = new URL('../../../src/cli/job/user-modules.ts', import.meta.url).href

/** Each job's default export is 1. */
const JOBS = {
  'job.ts': `import { one } from './helper.ts'\nexport default (await one) as number`,
  'job.js': `import { one } from './helper.js'\nimport old from './old.js'\nexport default one * old`,
  'old.js': `const text = 'import export'\nwith ({ one: 1 }) module.exports = one`,
  'old.ts': `import type { A } from './none.ts'\nmodule.exports = require('./helper.ts').one as A`,
}
const FILES = { ...JOBS, 'helper.ts': 'export const one: number = 1', 'helper.js': 'export const one = 1' }
const MANIFESTS = { commonjs: '{ "type": "commonjs" }', typeless: '{}' }

test("a file's syntax decides its format, whatever package.json says, and Node does not warn", async () => {
  await using folder = await tempFolder('user-modules')
  for (const [project, manifest] of Object.entries(MANIFESTS)) {
    for (const [name, text] of Object.entries({ ...FILES, 'package.json': manifest })) {
      const path = join(folder.path, project, name)
      await mkdir(dirname(path), { recursive: true })
      await writeFile(path, text)
    }
  }
  // In reverse, so that require() loads the helper before an import does.
  const jobs = Object.keys(MANIFESTS)
    .flatMap(project => Object.keys(JOBS).map(job => `./${project}/${job}`))
    .toReversed()
  const program = `
    const { hookUserModules } = await import(${JSON.stringify(HOOKS)})
    hookUserModules(new URL('node:os'))
    for (const job of ${JSON.stringify(jobs)}) console.log((await import(job)).default)`
  const args = ['--disable-warning=ExperimentalWarning', '--input-type=module', '--eval', program]
  const ran = await promisify(execFile)(process.execPath, args, { cwd: folder.path })
  expect(ran).toEqual({ stdout: '1\n'.repeat(jobs.length), stderr: '' })
})
