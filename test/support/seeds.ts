/** `SHOAL_SEEDS=many` gives randomized tests more seeds, and new ones in each run. It never decides which tests run. */
export const hasManySeeds = process.env['SHOAL_SEEDS'] === 'many'

/** The number of seeds, runs or rounds of a randomized test: `few` by default, and `many` with `SHOAL_SEEDS=many`. */
export function runs(few: number, many: number): number {
  return hasManySeeds ? many : few
}
