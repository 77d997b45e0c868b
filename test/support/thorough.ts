/** True in `npm run test:full`. Guards tests that are slow even with few runs. */
export const isFull = process.env['SHOAL_TESTS'] === 'full'

/** In CI, a test fails if a tool that `.ci/run` installs is missing. Elsewhere it is skipped. */
export const isCi = process.env['CI'] !== undefined

/** The number of seeds, runs or rounds: `few` in `npm test`, `many` in `npm run test:full`. */
export function runs(few: number, many: number): number {
  return isFull ? many : few
}
