import type { Random } from '../../src/base/random.ts'

/** A parser under fuzzing. */
export interface FuzzTarget {
  name: string
  /** One round; the seed determines it. Throws when the parser violates a property. */
  play(random: Random): void | Promise<void>
}
