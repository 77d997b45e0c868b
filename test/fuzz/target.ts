import type { Random } from '../../src/base/random.ts'

/** A parser under fuzzing. */
export interface FuzzTarget {
  name: string
  /** Runs one round, which the seed determines. Throws when the parser violates a property. */
  play(random: Random): void | Promise<void>
}
