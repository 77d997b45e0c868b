import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { createProject, followBlocks } from '../../support/docs/follow-blocks.ts'
import { stepsOf } from '../../support/docs/page-steps.ts'
import { blocksOf } from '../../support/readme-blocks.ts'

const ROOT = join(import.meta.dirname, '../../..')

test('Getting started works as written', async () => {
  await using mesh = new CliMesh('getting-started')
  await createProject(mesh.cwd)
  const page = await readFile(join(ROOT, 'docs/getting-started.md'), 'utf8')
  const session = blocksOf(page).find(({ code }) => code.startsWith('shoal> '))!
  const lines = session.code.trimEnd().split('\n')
  const typed = lines.flatMap(line => /^shoal> (.*)/.exec(line)?.[1] ?? [])
  const repl = { ...session, language: 'sh', code: `shoal repl <<'END'\n${typed.join('\n')}\nEND` }
  const steps = [...(await stepsOf(join(ROOT, 'docs/getting-started.md'))), repl].toSorted(
    (a, b) => a.line - b.line,
  )
  const printed = await followBlocks(steps, mesh.cwd)
  for (const result of lines.filter(line => !line.startsWith('shoal> '))) expect(printed).toContain(result)
})
