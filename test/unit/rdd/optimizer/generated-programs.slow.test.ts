import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { checkPrograms } from '../../../support/optimizer/check-programs.ts'
import { MUTANTS } from '../../../support/optimizer/mutants.ts'
import { firstSeed } from '../../../support/programs/first-seed.ts'
import { runs } from '../../../support/seeds.ts'

const MAIN = fileURLToPath(new URL('../../../support/optimizer/mutants-main.ts', import.meta.url))

const PROGRAMS = runs(300, 1000)
/** The timeout only ends a hang, so it grows with the work. */
const timeout = PROGRAMS * 800

test(
  'further generated programs, on other data, agree with their unoptimized runs',
  { timeout },
  async () => {
    const share = await checkPrograms(firstSeed() + 1000, PROGRAMS)
    expect(share('prunes a source')).toBeGreaterThan(0.45)
    expect(share('prunes a shuffle')).toBeGreaterThan(0.03)
    expect(share('filters row groups')).toBeGreaterThan(0.07)
    expect(share('skips files')).toBeGreaterThan(0.005)
    expect(share('throws')).toBeLessThan(0.1)
  },
)

test('an error about a field that the shuffle no longer carries is no difference', async () => {
  const share = await checkPrograms(154_863_477, 1)
  expect([share('prunes a shuffle'), share('throws')]).toEqual([1, 1])
})

test('an error about a null in a skipped row is no difference', async () => {
  const share = await checkPrograms(186_725, 1)
  expect(share('filters row groups', 'skips files')).toBe(1)
})

test('the generated programs catch every error that is planted in the optimizer', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [MAIN], { timeout: 220_000 })
  const results: unknown[] = stdout
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  expect(results).toEqual(MUTANTS.map(({ name }) => ({ name, seed: expect.any(Number) })))
})
