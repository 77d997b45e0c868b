import { expect } from 'vitest'
import { comparePrograms, programsFrom, report, type Trait, type Verdict } from './compare-runs.ts'

/**
 * Fails unless each program agrees with its plain run.
 * @returns A function that gives the share of the programs that have any of the given traits.
 */
export async function checkPrograms(
  firstSeed: number,
  count: number,
): Promise<(...traits: Trait[]) => number> {
  const all: Verdict['traits'][] = []
  for await (const verdict of comparePrograms(programsFrom(firstSeed, count))) {
    if (verdict.difference !== undefined) expect.fail(await report(verdict))
    all.push(verdict.traits)
  }
  return (...traits) => all.filter(has => traits.some(trait => has[trait])).length / count
}
