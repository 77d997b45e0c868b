import { seededRandom } from '../../src/base/random.ts'
import { csvCutting, csvRows } from './csv.ts'
import { deltaLogs } from './delta-logs.ts'
import { frames } from './frames.ts'
import { globs } from './globs.ts'
import { planCodec } from './plans.ts'
import { jsonLines, rowCodec } from './rows.ts'
import { statements } from './statements.ts'
import type { FuzzTarget } from './target.ts'
import { textCutting, textLines } from './text.ts'
import { workbooks } from './workbooks.ts'
import { postgresMessages } from './postgres.ts'

/** Our own parsers of untrusted input. */
export const FUZZ_TARGETS: readonly FuzzTarget[] = [
  csvCutting,
  csvRows,
  textCutting,
  textLines,
  rowCodec,
  jsonLines,
  planCodec,
  frames,
  globs,
  postgresMessages,
  statements,
  deltaLogs,
  workbooks,
]

/** Longer than any parser needs for inputs of this size, also on a busy machine. */
const ROUND_MS_MAX = 10_000

/** Runs one round of a target. @returns The error, or undefined if the round passed */
export async function playRound(target: FuzzTarget, seed: number): Promise<Error | undefined> {
  const startedMs = performance.now()
  try {
    await target.play(seededRandom(seed))
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error))
  }
  const tookMs = performance.now() - startedMs
  return tookMs > ROUND_MS_MAX ? new Error(`it took ${Math.round(tookMs)} ms`) : undefined
}
