import { spawn, type ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { raceAbort } from '../../base/index.ts'
import { WATCH_DESCRIPTOR } from '../../node/child-processes.ts'
import { POSTGRES } from '../config.ts'
import { failure } from '../errors.ts'
import type { FromPglite } from './serve-questions.ts'

/** Characters of a process's last output that explain its death. */
const STDERR_TAIL = 300
/** The optimizing compiler would more than double the peak memory, and the young generation would add a third. */
const V8_FLAGS = ['--liftoff-only', '--max-semi-space-size=8', '--expose-gc']

/** The peer's end of a process with PGlite, which answers one question at a time (serve-questions.ts). */
export class PgliteProcess<Question extends object> {
  readonly #name: string
  readonly #child: ChildProcess
  readonly #ended = new AbortController()
  readonly #idleTimer = setTimeout(() => this.kill(), POSTGRES.pgliteIdleMs).unref()
  readonly #started = Promise.withResolvers<void>()
  #reply: PromiseWithResolvers<Exclude<FromPglite, 'started'>> | undefined

  constructor(name: string, main: URL, ...args: string[]) {
    this.#name = name
    const child = spawn(process.execPath, [...V8_FLAGS, fileURLToPath(main), ...args], {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc', 'pipe'],
      serialization: 'advanced',
      // The peer's environment may have credentials.
      env: { NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] },
      detached: true,
    })
    this.#child = child
    let cause = ''
    child.on('message', (message: FromPglite) => {
      // The next question may be that of another user.
      cause = ''
      if (message === 'started') this.#started.resolve()
      else this.#reply?.resolve(message)
    })
    child.on('error', error => (cause = error.message))
    child.once('close', (code, signal) => this.kill(cause.trim() || `${signal ?? code}`))
    if (child.pid === undefined) return
    child.stderr?.on('data', (chunk: Buffer) => (cause = (cause + chunk.toString()).slice(-STDERR_TAIL)))
    child.stdio[WATCH_DESCRIPTOR]
      ?.on('data', () => (cause = 'it exceeded its memory limit'))
      .on('error', () => {})
  }

  get isAlive(): boolean {
    return !this.#ended.signal.aborted
  }

  get isBusy(): boolean {
    return this.#reply !== undefined
  }

  /** A question can be asked earlier, but its signal then also covers the start. */
  async started(signal: AbortSignal): Promise<void> {
    await this.#wait(this.#started.promise, signal)
  }

  async ask(question: Question, signal: AbortSignal): Promise<Uint8Array> {
    this.#reply = Promise.withResolvers()
    this.#idleTimer.refresh()
    try {
      if (this.#child.pid !== undefined) this.#child.send(question, () => {})
      const { answer, residentBytes } = await this.#wait(this.#reply.promise, signal)
      if (residentBytes > POSTGRES.pgliteIdleBytesMax) this.kill()
      return answer
    } finally {
      this.#reply = undefined
    }
  }

  kill(cause = 'it was stopped'): void {
    clearTimeout(this.#idleTimer)
    this.#ended.abort(failure('systemError', `the ${this.#name} process has ended: ${cause}`))
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL')
  }

  /** PGlite cannot be interrupted, so the signal kills the process. */
  async #wait<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await raceAbort(raceAbort(promise, this.#ended.signal), signal)
    } catch (error) {
      this.kill()
      throw error
    }
  }
}
