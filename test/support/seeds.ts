/** `SHOAL_SEEDS=many` gives randomized tests more seeds, and new ones in each run. It never decides which tests run. */
export const hasManySeeds = process.env['SHOAL_SEEDS'] === 'many'

/** Shifts the turns of `inRotation`. CI and `npm run test:full` derive it from the commit, and print it. */
const OFFSET = Number(process.env['SHOAL_ROTATION'] ?? 0)
if (!Number.isSafeInteger(OFFSET) || OFFSET < 0) throw new Error('SHOAL_ROTATION must be a whole number')

/** The number of seeds, runs or rounds of a randomized test: `few` by default, and `many` with `SHOAL_SEEDS=many`. */
export function runs(few: number, many: number): number {
  return hasManySeeds ? many : few
}

/**
 * The variants, such as planner settings, under which a case runs. By default the cases take turns, and with
 * `SHOAL_SEEDS=many` every combination runs.
 * @param turn The index of the case.
 * @param turns The number of cases that share all variants between them.
 */
export function inRotation<T>(variants: readonly T[], turn: number, turns = variants.length): T[] {
  return variants.filter(
    (_, index) => hasManySeeds || ((index + OFFSET) % variants.length) % turns === turn % turns,
  )
}
