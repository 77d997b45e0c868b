import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'

/** The longest request loads a large table. */
const TIMEOUT_MS = 3_600_000

/** A process, such as one on a host of a lab, which answers one request at a time with `serve`. */
export class HostProcess<Request extends object, Reply> implements Disposable {
  readonly #name: string
  readonly #child: ChildProcess
  readonly #exit = new AbortController()

  constructor(name: string, child: ChildProcess) {
    this.#name = name
    this.#child = child
    child.once('exit', code => this.#exit.abort(new Error(`it ended with ${code}`)))
  }

  async ask<Answer extends Reply = Reply>(request: Request): Promise<Answer> {
    const signal = AbortSignal.any([this.#exit.signal, AbortSignal.timeout(TIMEOUT_MS)])
    this.#child.send(request)
    const [reply] = await once(this.#child, 'message', { signal }).catch((cause: unknown) => {
      throw new Error(`${this.#name} did not answer ${JSON.stringify(request)}`, { cause })
    })
    return reply
  }

  [Symbol.dispose](): void {
    if (this.#child.connected) this.#child.disconnect()
  }
}

/** Answers the parent's requests until it disconnects. A failure ends this process with its message. */
export function serve<Request>(answer: (request: Request) => Promise<object>): void {
  process.once('disconnect', () => process.exit())
  process.on('message', (request: Request) => void answer(request).then(reply => process.send?.(reply)))
}
