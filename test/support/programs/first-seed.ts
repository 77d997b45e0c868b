import { randomInt } from 'node:crypto'
import { isFull } from '../thorough.ts'

/** `npm test` plays the same programs each time, and the full run looks for new ones. */
export const firstSeed = (): number =>
  Number(process.env['SHOAL_PROGRAM_SEED'] ?? (isFull ? randomInt(1e9) : 1))
