import { readFile, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { createProject, followBlocks } from '../../support/docs/follow-blocks.ts'
import { stepsOf } from '../../support/docs/page-steps.ts'

const ROOT = join(import.meta.dirname, '../../..')
const steps = await stepsOf(join(ROOT, 'README.md'))
const job = steps[0]!.code

test('the job in the README prints what its comments show, although a peer is dead', async () => {
  await using mesh = new CliMesh('readme')
  await createProject(mesh.cwd)
  await symlink(join(ROOT, 'node_modules/vega-datasets'), join(mesh.cwd, 'node_modules/vega-datasets'))
  const printed = await followBlocks(steps, mesh.cwd)
  const shown = Array.from(job.matchAll(/^console\.log.* \/\/ (.+)$/gm), ([, text]) => text)
  expect(shown).toHaveLength(2)
  for (const text of shown) expect(printed).toContain(`${text}\n`)
  expect(printed).toContain('2 peers stopped')
})

test('the job in the README is the example file that it names, apart from comments and layout', async () => {
  const bare = (code: string): string => code.replaceAll(/\/\*[^]*?\*\/|\/\/.*|\s/g, '')
  const [, path] = /^\/\/ (.+)/.exec(job)!
  expect(bare(await readFile(join(ROOT, path!), 'utf8'))).toBe(bare(job))
})
