import { copyFile, readFile, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { createProject, followBlocks, isFile } from '../../support/docs/follow-blocks.ts'
import { blocksOf, type ReadmeBlock } from '../../support/readme-blocks.ts'

/** The first two pages that a reader follows. Their `npm` commands are left to package.test.ts and demo.test.ts. */

const ROOT = join(import.meta.dirname, '../../..')

async function stepsOf(page: string): Promise<ReadmeBlock[]> {
  return blocksOf(await readFile(join(ROOT, page), 'utf8')).filter(
    block => (isFile(block) || ['sh', 'text'].includes(block.language)) && !block.code.startsWith('npm'),
  )
}

test('the job in the README prints the documented output', async () => {
  await using mesh = new CliMesh('readme')
  await createProject(mesh.cwd)
  await copyFile(join(ROOT, 'LICENSE'), join(mesh.cwd, 'LICENSE'))
  const steps = await stepsOf('README.md')
  const [, shown] = /# prints (.+)/.exec(steps.at(-1)!.code)!
  expect(await followBlocks(steps, mesh.cwd)).toContain(`${shown}\n`)
})

test('Getting started works as written', async () => {
  await using mesh = new CliMesh('getting-started')
  await createProject(mesh.cwd)
  await symlink(join(ROOT, 'node_modules/@stdlib'), join(mesh.cwd, 'node_modules/@stdlib'))
  const page = await readFile(join(ROOT, 'docs/getting-started.md'), 'utf8')
  const session = blocksOf(page).find(({ code }) => code.startsWith('shoal> '))!
  const lines = session.code.trimEnd().split('\n')
  const typed = lines.flatMap(line => /^shoal> (.*)/.exec(line)?.[1] ?? [])
  const repl = { ...session, language: 'sh', code: `shoal repl <<'END'\n${typed.join('\n')}\nEND` }
  const steps = [...(await stepsOf('docs/getting-started.md')), repl].toSorted((a, b) => a.line - b.line)
  const printed = await followBlocks(steps, mesh.cwd)
  for (const result of lines.filter(line => !line.startsWith('shoal> '))) expect(printed).toContain(result)
})
