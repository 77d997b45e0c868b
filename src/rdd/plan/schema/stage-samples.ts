import { z } from 'zod'
import { documented } from '../../../base/documented-schema.ts'
import { summedTimes } from '../../../base/process/cpu-profile.ts'
import { SAMPLES } from '../../config.ts'

const amount = z.number().nonnegative()
/** With room for the ellipsis of a truncated text. */
const text = z.string().max(SAMPLES.nameChars + 1)

export const stageSamples = documented({
  /** The time that was sampled, summed over the workers. It includes waiting. */
  sampledMs: amount,
  /** The program's functions with the most time, longest first. */
  functions: z
    .array(
      documented({
        /** Empty for an anonymous function. */
        name: text,
        /** The name of its file, without the directory. */
        file: text,
        /** The line in which it begins. */
        line: amount,
        /** The sampled time in it and in all that it calls. */
        ms: amount,
      }),
    )
    .max(SAMPLES.functionsMax),
})
/** Where the workers of a long stage were when they were sampled. */
export type StageSamples = z.infer<typeof stageSamples>

/** Keeps the longest functions, so the time of one that is seldom among them is too low. */
export function addSamples(sum: StageSamples | undefined, more: StageSamples): StageSamples {
  if (sum === undefined) return more
  return {
    sampledMs: sum.sampledMs + more.sampledMs,
    functions: summedTimes([...sum.functions, ...more.functions]).slice(0, SAMPLES.functionsMax),
  }
}
