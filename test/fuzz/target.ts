import { ShoalError } from '../../src/base/errors.ts'
import type { Random } from '../../src/base/random.ts'

/** A parser under fuzzing. */
export interface FuzzTarget {
  name: string
  /** Runs one round, which the seed determines. Throws when the parser violates a property. */
  play(random: Random): void | Promise<void>
}

/** Runs a parser, which may throw only errors with these codes. @param input Shown if it throws another. */
export async function acceptsOrRefuses(
  input: string,
  codes: readonly string[],
  parse: () => void | Promise<void>,
): Promise<void> {
  try {
    await parse()
  } catch (error) {
    if (error instanceof ShoalError && codes.includes(error.code)) return
    throw new Error(`${error instanceof Error ? error.stack : String(error)}\nfor ${input}`, { cause: error })
  }
}
