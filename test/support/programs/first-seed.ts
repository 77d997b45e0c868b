import { randomInt } from 'node:crypto'
import { isFull } from '../test-mode.ts'

/** `npm test` always runs the same programs, and the full run draws new ones. */
export const firstSeed = (): number =>
  Number(process.env['SHOAL_PROGRAM_SEED'] ?? (isFull ? randomInt(1e9) : 1))
