import { Session } from 'node:inspector'
import { gzipSync } from 'node:zlib'
import { orUndefined } from '../../../../base/fallbacks.ts'
import { withOriginalPositions } from '../../../../rdd/worker.ts'
import { PROFILES } from '../../../config.ts'
import type { FromWorker } from '../worker-protocol.ts'

/** Records a worker's CPU profile for one program at a time. It spans tasks, because V8 is slow to start one. */
export class TaskProfiler {
  readonly #post: (message: FromWorker) => void
  #running: { session: string; inspector: Session; endMs: number; timer: NodeJS.Timeout } | undefined

  constructor(post: (message: FromWorker) => void) {
    this.#post = post
  }

  /** Called before and during each task, which may block timers. @param session Undefined if it is not profiled. */
  follow(session: string | undefined): void {
    const running = this.#running
    if (running !== undefined && running.session === session && performance.now() < running.endMs) return
    this.stop()
    if (session === undefined) return
    const inspector = new Session()
    inspector.connect()
    inspector.post('Profiler.enable')
    inspector.post('Profiler.start')
    const timer = setTimeout(() => this.stop(), PROFILES.durationMs).unref()
    this.#running = { session, inspector, endMs: performance.now() + PROFILES.durationMs, timer }
    this.#post({ type: 'profile-started', session })
  }

  /** Sends the running profile to the peer. A session in its own thread answers synchronously. */
  stop(): void {
    if (this.#running === undefined) return
    const { inspector, timer } = this.#running
    this.#running = undefined
    clearTimeout(timer)
    inspector.post('Profiler.stop', (error, result) => {
      const profile = error === null ? orUndefined(() => withOriginalPositions(result.profile)) : undefined
      if (profile === undefined) this.#post({ type: 'profile-ended' })
      else this.#post({ type: 'profile-ended', gzipped: gzipSync(JSON.stringify(profile)) })
    })
    inspector.disconnect()
  }
}
