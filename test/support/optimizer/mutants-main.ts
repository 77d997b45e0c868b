import { activate, MUTANTS, plantMutants, type Mutant } from './mutants.ts'

/**
 * Prints a line of JSON for each mutant, with the first seed whose program fails with it and passes without it. The seed is
 * null if there is none. With `--search`, it ignores the recorded seeds and tries more programs.
 */

plantMutants()
const { comparePrograms, programsFrom } = await import('./compare-runs.ts')

const isSearching = process.argv.includes('--search')
const PROGRAMS_MAX = isSearching ? 3000 : 500

async function fails(seed: number): Promise<boolean> {
  const [verdict] = await Array.fromAsync(comparePrograms(programsFrom(seed, 1)))
  return verdict!.difference !== undefined
}

async function catchingSeed(mutant: Mutant): Promise<number | null> {
  activate(mutant)
  const programs = programsFrom(isSearching ? 1 : mutant.seed, PROGRAMS_MAX)
  for await (const { program, difference } of comparePrograms(programs)) {
    if (difference === undefined) continue
    activate(undefined)
    if (!(await fails(program.seed))) return program.seed
    activate(mutant)
  }
  return null
}

for (const mutant of MUTANTS)
  console.log(JSON.stringify({ name: mutant.name, seed: await catchingSeed(mutant) }))
