import { spawn, type ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { moduleBeside, raceAbort } from '../../base/index.ts'
import { WATCH_DESCRIPTOR } from '../../node/child-processes.ts'
import { POSTGRES } from '../config.ts'
import { failure } from '../errors.ts'
import type { CatalogQuestion } from '../request.ts'

/** Characters of a process's last output that explain its death. */
const STDERR_TAIL = 300

/** The peer's end of a process that answers one catalog query at a time (catalog-main.ts). */
export class CatalogProcess {
  readonly #child: ChildProcess
  readonly #ended = new AbortController()
  readonly #idleTimer = setTimeout(() => this.kill(), POSTGRES.catalogIdleMs).unref()
  #reply: PromiseWithResolvers<Uint8Array> | undefined

  constructor(user: string) {
    const path = fileURLToPath(moduleBeside(import.meta.url, 'catalog-main'))
    // V8's optimizing compiler would more than double the peak memory.
    const child = spawn(process.execPath, ['--liftoff-only', path, user], {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc', 'pipe'],
      serialization: 'advanced',
      // The peer's environment may have credentials.
      env: { NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] },
      detached: true,
    })
    this.#child = child
    let cause = ''
    child.on('message', (bytes: Uint8Array) => this.#reply?.resolve(bytes))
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

  /** PGlite cannot be interrupted, so the signal kills the process. */
  async ask(question: CatalogQuestion, signal: AbortSignal): Promise<Uint8Array> {
    this.#reply = Promise.withResolvers()
    this.#idleTimer.refresh()
    try {
      if (this.#child.pid !== undefined) this.#child.send(question, () => {})
      return await raceAbort(raceAbort(this.#reply.promise, this.#ended.signal), signal)
    } catch (error) {
      this.kill()
      throw error
    } finally {
      this.#reply = undefined
    }
  }

  kill(cause = 'it was stopped'): void {
    clearTimeout(this.#idleTimer)
    this.#ended.abort(failure('systemError', `the catalog process has ended: ${cause}`))
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL')
  }
}
