import { Worker } from 'node:worker_threads'
import { moduleBeside } from '../../base/index.ts'
import type { UnpackFailure, UnpackRequest } from './unpack-worker.ts'

/**
 * Hashes, unpacks and deletes files for `BundleDisk` in a thread, which starts at the first request, so that the peer's
 * main thread stays responsive. Requests run in order, and fail if the thread exits.
 */
export class UnpackThread implements AsyncDisposable {
  #worker: Worker | undefined
  /** Set once the thread has exited. It is not restarted, so all later requests fail with this. */
  #exitFailure: UnpackFailure
  readonly #waiting: ((failure: UnpackFailure) => void)[] = []
  readonly #signal: AbortSignal
  readonly #stop = (): void => void this.#worker?.terminate()

  constructor(signal: AbortSignal) {
    this.#signal = signal
    signal.addEventListener('abort', this.#stop, { once: true })
  }

  /** @returns why the request failed, or undefined if it succeeded @throws the reason of the signal */
  async run(request: UnpackRequest): Promise<UnpackFailure> {
    this.#signal.throwIfAborted()
    if (this.#exitFailure !== undefined) return this.#exitFailure
    const { promise, resolve } = Promise.withResolvers<UnpackFailure>()
    this.#worker ??= this.#start()
    this.#waiting.push(resolve)
    this.#worker.postMessage(request)
    const failure = await promise
    this.#signal.throwIfAborted()
    return failure
  }

  #start(): Worker {
    const worker = new Worker(moduleBeside(import.meta.url, 'unpack-worker'), { execArgv: [] })
    let reason = 'the thread that unpacks has exited'
    worker.on('message', (failure: UnpackFailure) => this.#waiting.shift()?.(failure))
    worker.on('error', (error: Error) => (reason += `: ${error.message}`))
    worker.on('exit', () => {
      this.#exitFailure = { reason, isDiskError: true, isDiskFull: false }
      for (const resolve of this.#waiting.splice(0)) resolve(this.#exitFailure)
    })
    return worker
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#signal.removeEventListener('abort', this.#stop)
    await this.#worker?.terminate()
  }
}
