import { basename } from 'node:path'
import { truncate } from '../../../../base/printable.ts'
import { selfTimes, summedTimes, userTimes, type CpuProfile } from '../../../../base/process/cpu-profile.ts'
import { SAMPLES, type StageSamples } from '../../../../rdd/worker.ts'

/** Reduces a worker's profile to the few figures that a task reports. */
export function samplesOf(profile: CpuProfile): StageSamples {
  const functions = summedTimes(userTimes(profile)).slice(0, SAMPLES.functionsMax)
  return {
    sampledMs: wholeMs(selfTimes(profile)),
    functions: functions.map(time => ({
      name: truncate(time.name, SAMPLES.nameChars),
      file: truncate(basename(time.file), SAMPLES.nameChars),
      line: Math.max(0, time.line),
      ms: wholeMs([time]),
    })),
  }
}

/** V8's samples can be slightly out of order, which makes a duration negative. */
function wholeMs(times: readonly { ms: number }[]): number {
  return Math.max(0, Math.round(times.reduce((sum, { ms }) => sum + ms, 0)))
}
