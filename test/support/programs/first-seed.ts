import { randomInt } from 'node:crypto'
import { hasManySeeds } from '../seeds.ts'

/** By default, every run generates the same programs. With `SHOAL_SEEDS=many`, each run generates new ones. */
export const firstSeed = (): number =>
  Number(process.env['SHOAL_PROGRAM_SEED'] ?? (hasManySeeds ? randomInt(1e9) : 1))
