import type { Session } from 'node:inspector'
import type { CpuProfile } from '../../../../base/process/cpu-profile.ts'

/** To start, V8's profiler walks the heap and lists all compiled code. These were measured. */
const START_MS = 25
const START_MS_PER_MIB = 0.6
/** A recording starts after this many times the time that its start takes, so that it costs at most 1.3 %. */
const WAIT_FACTOR = 75
/** No recording starts sooner. */
export const WAIT_MS_MIN = START_MS * WAIT_FACTOR
const SAMPLE_EVERY_US = 25_000
/** Bounds the size of a profile. */
const RECORDING_MS_MAX = 600_000
const TICK_MS = 200

/** Records CPU profiles of a worker's JavaScript thread, seldom enough to be cheap. */
export interface Recorder {
  /** Discards any recording, and begins to wait for the next. The wait doubles after each that is taken. */
  arm(): void
  disarm(): void
  /** Ends the recording and returns it, unless none has run for `durationMsMin`. */
  take(durationMsMin: number): Promise<CpuProfile | undefined>
  /** Stands in for timers, while a task blocks the thread that the recorder runs in. */
  tick?(): void
}

/** The calls of a `Recorder` in another thread, which answers `take` with `{ request, profile }`. */
export type RecorderCall =
  | { type: 'arm' | 'disarm' }
  | { type: 'take'; request: number; durationMsMin: number }

type Phase =
  | { type: 'off' }
  | { type: 'waiting'; sinceMs: number; checkMs: number }
  | { type: 'recording'; sinceMs: number }
  | { type: 'recorded'; profile: Promise<CpuProfile | undefined> }

/**
 * Drives V8's profiler through the inspector. From another thread its requests arrive as interrupts, so they also reach
 * a function that never returns to the event loop. It imports nothing, because every watchdog thread loads it.
 */
export class CpuRecorder implements Recorder {
  readonly #target: 'this thread' | 'main thread'
  #phase: Phase = { type: 'off' }
  #waitFactor = WAIT_FACTOR
  #session: Session | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(target: 'this thread' | 'main thread') {
    this.#target = target
  }

  arm(): void {
    this.disarm()
    this.#waitFactor = WAIT_FACTOR
    this.#timer = setInterval(() => this.tick(), TICK_MS).unref()
    this.#wait()
  }

  disarm(): void {
    clearInterval(this.#timer)
    this.#phase = { type: 'off' }
    // This also stops the profiler.
    this.#session?.disconnect()
    this.#session = undefined
  }

  async take(durationMsMin: number): Promise<CpuProfile | undefined> {
    if (this.#phase.type === 'recording' && performance.now() - this.#phase.sinceMs >= durationMsMin)
      this.#stop()
    const phase = this.#phase
    if (phase.type !== 'recorded') return undefined
    this.#waitFactor *= 2
    this.#wait()
    return await phase.profile
  }

  tick(): void {
    const phase = this.#phase
    const nowMs = performance.now()
    if (phase.type === 'recording' && nowMs - phase.sinceMs >= RECORDING_MS_MAX) this.#stop()
    if (phase.type !== 'waiting' || nowMs < phase.checkMs) return
    phase.checkMs = Infinity
    const session = this.#connected()
    session.post('Runtime.getHeapUsage', (error: Error | null, usage?: object) => {
      const usedBytes = usage !== undefined && 'usedSize' in usage ? Number(usage.usedSize) : undefined
      if (error !== null || usedBytes === undefined || this.#phase !== phase) return
      const startMs = START_MS + (START_MS_PER_MIB * usedBytes) / 2 ** 20
      phase.checkMs = performance.now() + TICK_MS / 2
      if (performance.now() - phase.sinceMs >= startMs * this.#waitFactor) this.#start(session)
    })
  }

  #wait(): void {
    const sinceMs = performance.now()
    this.#phase = { type: 'waiting', sinceMs, checkMs: sinceMs + START_MS * this.#waitFactor }
  }

  #start(session: Session): void {
    this.#phase = { type: 'recording', sinceMs: performance.now() }
    session.post('Profiler.enable')
    session.post('Profiler.setSamplingInterval', { interval: SAMPLE_EVERY_US })
    session.post('Profiler.start')
  }

  #stop(): void {
    const profile = new Promise<CpuProfile | undefined>(resolve => {
      this.#connected().post('Profiler.stop', (error, result) => resolve(error ? undefined : result.profile))
    })
    this.#phase = { type: 'recorded', profile }
  }

  #connected(): Session {
    if (this.#session !== undefined) return this.#session
    const session = new (process.getBuiltinModule('node:inspector').Session)()
    if (this.#target === 'main thread') session.connectToMainThread()
    else session.connect()
    return (this.#session = session)
  }
}
