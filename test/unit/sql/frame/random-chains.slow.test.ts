import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { API } from 'typescript/sync'
import { expect, test } from 'vitest'
import { checkChains } from '../../../support/frames/check-chains.ts'
import { firstSeed } from '../../../support/programs/first-seed.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { runs } from '../../../support/seeds.ts'

const ROOT = join(import.meta.dirname, '../../../..')

/** The type errors of a module, each after its program. Unlike the command tsc, this does not check all of src too. */
async function typeErrors(module: string): Promise<string[]> {
  await using folder = await tempFolder('chains')
  const [project, file] = [join(folder.path, 'tsconfig.json'), join(folder.path, 'chains.mts')]
  const compilerOptions = { typeRoots: [join(ROOT, 'node_modules/@types')] }
  await writeFile(
    project,
    JSON.stringify({ extends: join(ROOT, 'tsconfig.json'), compilerOptions, include: [file] }),
  )
  await writeFile(file, module)
  const api = new API({ cwd: ROOT })
  try {
    const { program } = api.createSnapshot({ openProjects: [project] }).getConfiguredProject(project)!
    return [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)].map(
      ({ pos, end, text }) => `${module.slice(module.lastIndexOf('export', pos), end)}\n${text}`,
    )
  } finally {
    api.close()
  }
}

const CHAINS_PER_TEST = runs(16, 46)
const OFFSETS = Array.from({ length: runs(1, 7) }, (_, batch) => batch * CHAINS_PER_TEST)

// `SHOAL_PROGRAM_SEED=SEED` starts with the chain of that seed.
test.each(OFFSETS)(
  'random chains from %i on give the rows of a plain model, which fit their types',
  async offset => {
    const { failures, module, distributedShare } = await checkChains(firstSeed() + offset, CHAINS_PER_TEST)
    expect.soft(failures.join('\n\n')).toBe('')
    expect.soft(distributedShare).toBeGreaterThan(0.3)
    expect((await typeErrors(module)).join('\n\n')).toBe('')
  },
)
