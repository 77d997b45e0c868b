import { orUndefined } from '../../../../base/fallbacks.ts'
import { withOriginalPositions, type StageSamples } from '../../../../rdd/worker.ts'
import { WAIT_MS_MIN, type Recorder } from './cpu-recorder.ts'
import { samplesOf } from './samples-of.ts'

/** A recording goes on over short tasks until it is this long. A task of this length ends it, if it covers half of that task. */
const RECORDING_MS = 1_000
/** Short tasks ask for the recording only this often, because the answer may come from another thread. */
const ASK_EVERY_MS = 250
/** Without a task for this long, the stage is over for this worker. */
const IDLE_MS = 1_000

/** Samples a worker that stays with one stage for some seconds. The task that ends a recording reports it. */
export class StageSampler {
  readonly #recorder: Recorder
  #stage: string | undefined
  #taskStartedMs = 0
  #askMs = 0
  #isStopped = false
  #idle: NodeJS.Timeout | undefined

  constructor(recorder: Recorder) {
    this.#recorder = recorder
  }

  /** @param stage Identifies the task's job and stage. Undefined if it is not to be sampled. */
  beginTask(stage: string | undefined): void {
    clearTimeout(this.#idle)
    this.#taskStartedMs = performance.now()
    this.#follow(this.#isStopped ? undefined : stage)
    this.#recorder.tick?.()
  }

  endTask(): void {
    if (this.#stage !== undefined) this.#idle = setTimeout(() => this.#follow(undefined), IDLE_MS).unref()
  }

  /** Discards any recording, and samples no further stage. */
  stop(): void {
    this.#isStopped = true
    this.#follow(undefined)
  }

  /** What the running task is to report. */
  async take(): Promise<StageSamples | undefined> {
    const nowMs = performance.now()
    if (this.#stage === undefined || nowMs < this.#askMs) return undefined
    this.#askMs = nowMs + ASK_EVERY_MS
    const taskMs = nowMs - this.#taskStartedMs
    // The end of a task alone would blame its last operator, so a shorter recording goes on over the next task.
    const profile = await this.#recorder.take(taskMs >= RECORDING_MS ? taskMs / 2 : RECORDING_MS)
    // A profile that cannot be read, as for a script with a malformed URL, must not fail the task.
    return profile && orUndefined(() => samplesOf(withOriginalPositions(profile)))
  }

  #follow(stage: string | undefined): void {
    if (stage === this.#stage) return
    this.#stage = stage
    this.#askMs = performance.now() + WAIT_MS_MIN
    if (stage === undefined) this.#recorder.disarm()
    else this.#recorder.arm()
  }
}
