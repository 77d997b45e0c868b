/** True in `npm run test:full`. Guards tests that are slow even with few runs. */
export const isFull = process.env['SHOAL_TESTS'] === 'full'

/** The number of seeds, runs or rounds: `few` in `npm test`, `many` in `npm run test:full`. */
export function runs(few: number, many: number): number {
  return isFull ? many : few
}
