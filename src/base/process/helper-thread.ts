import { availableParallelism } from 'node:os'
import { Worker, type MessagePort } from 'node:worker_threads'

/** Threads that take checksums and TLS off the main thread. */
export const HELPER_THREADS = {
  /** Bytes within `windowMs` after which their checksums, or a pair's TLS, move to a thread. Fewer do not repay its start. */
  afterBytes: 32 * 2 ** 20,
  /** The window in which those bytes are counted. */
  windowMs: 10_000,
  /** A thread without work ends after this, and returns its memory. */
  idleMs: 20_000,
} as const

type State = 'stopped' | 'starting' | 'ready' | 'unavailable'

let isDisabled = false

/** Keeps all work on the main thread, for a process that is short of memory. */
export function disableHelperThreads(): void {
  isDisabled = true
}

/**
 * A worker thread that starts on demand and ends when it is idle. Each user talks to it through a channel of its own,
 * which closes if the thread fails. The thread's module calls `serveChannels`.
 */
export class HelperThread {
  readonly #module: URL
  #worker: Worker | undefined
  #state: State = 'stopped'
  #channels = 0
  #cores = { count: 0, checkedMs: -Infinity }
  #idle: NodeJS.Timeout | undefined

  constructor(module: URL) {
    this.#module = module
  }

  /** A thread that has failed is not started again, so its work stays on the calling thread. */
  get state(): State {
    return isDisabled || (this.#state === 'stopped' && !this.#hasSecondCore()) ? 'unavailable' : this.#state
  }

  get channels(): number {
    return this.#channels
  }

  start(): void {
    if (this.state !== 'stopped') return
    this.#state = 'starting'
    try {
      const worker = new Worker(this.#module, { execArgv: [] })
      worker.once('message', () => {
        // A thread's error can overtake its message.
        if (this.#worker !== worker) return
        this.#state = 'ready'
        this.#stopWhenIdle()
      })
      worker.on('error', error => this.#fail(error))
      worker.unref()
      this.#worker = worker
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Hands `port2` to the thread, which runs at least until the channel is closed. */
  serve({ port1, port2 }: { port1: MessagePort; port2: MessagePort }): void {
    this.start()
    if (this.#worker === undefined) return port2.close()
    this.#worker.postMessage(port2, [port2])
    this.#channels++
    port1.once('close', () => {
      this.#channels--
      this.#stopWhenIdle()
    })
  }

  /** With one core, a thread only adds its start and its copies. A container's quota counts, and may change. */
  #hasSecondCore(): boolean {
    const nowMs = performance.now()
    if (nowMs - this.#cores.checkedMs > HELPER_THREADS.windowMs)
      this.#cores = { count: availableParallelism(), checkedMs: nowMs }
    return this.#cores.count > 1
  }

  #stopWhenIdle(): void {
    clearTimeout(this.#idle)
    this.#idle = setTimeout(() => {
      if (this.#channels > 0 || this.#state !== 'ready') return
      void this.#worker?.terminate()
      this.#worker = undefined
      this.#state = 'stopped'
    }, HELPER_THREADS.idleMs).unref()
  }

  #fail(error: unknown): void {
    this.#worker = undefined
    this.#state = 'unavailable'
    process.emitWarning(`${this.#module.href} failed, so the main thread does its work: ${String(error)}`)
  }
}
