import type { Worker } from 'node:worker_threads'
import type { CpuProfile } from '../../../../base/process/cpu-profile.ts'
import type { Recorder, RecorderCall } from './cpu-recorder.ts'

/** A task whose watchdog does not return a profile in this time ends without one. */
const PROFILE_TIMEOUT_MS = 1_000

/** Calls the recorder of the watchdog thread, whose timers run while a task blocks this one. */
export function watchdogRecorder(watchdog: Worker): Recorder {
  const call = (message: RecorderCall): void => watchdog.postMessage(message)
  let requests = 0
  let onProfile: ((profile: CpuProfile | undefined) => void) | undefined
  watchdog.on('message', ({ request, profile }: { request: number; profile: CpuProfile | undefined }) => {
    if (request === requests) onProfile?.(profile)
  })
  return {
    arm: () => call({ type: 'arm' }),
    disarm: () => call({ type: 'disarm' }),
    take(durationMsMin) {
      const { promise, resolve } = Promise.withResolvers<CpuProfile | undefined>()
      onProfile = resolve
      const timer = setTimeout(() => resolve(undefined), PROFILE_TIMEOUT_MS)
      call({ type: 'take', request: ++requests, durationMsMin })
      return promise.finally(() => clearTimeout(timer))
    },
  }
}
