import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { createProject, followBlocks } from '../../support/docs/follow-blocks.ts'
import { stepsOf } from '../../support/docs/page-steps.ts'

const ROOT = join(import.meta.dirname, '../../..')

test('the job in the README prints the documented output', async () => {
  await using mesh = new CliMesh('readme')
  await createProject(mesh.cwd)
  await copyFile(join(ROOT, 'LICENSE'), join(mesh.cwd, 'LICENSE'))
  const steps = await stepsOf(join(ROOT, 'README.md'))
  const [, shown] = /# prints (.+)/.exec(steps.at(-1)!.code)!
  expect(await followBlocks(steps, mesh.cwd)).toContain(`${shown}\n`)
})
