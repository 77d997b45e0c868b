import { setImmediate as nextTurn, setTimeout as wait } from 'node:timers/promises'
import type { Request } from './channels.ts'
import { NOTEBOOK } from './config.ts'
import type { Content } from './protocol/wire.ts'

/** "Run all" sends its cells one by one. After a failure, those in flight get this long to arrive and be aborted. */
const ARRIVE_MS = 50

/** Runs cells one after the other. A failure or an interrupt aborts those that wait. */
export class CellQueue {
  readonly #execute: (request: Request) => Promise<Content>
  readonly #count: () => number
  readonly #waiting: Request[] = []
  /** How many of the first waiting cells will not run. */
  #aborted = 0
  #running: Request | undefined

  /**
   * @param execute gives the reply, also of a cell that fails
   * @param count gives the current execution count
   */
  constructor(execute: (request: Request) => Promise<Content>, count: () => number) {
    this.#count = count
    this.#execute = execute
  }

  get running(): Request | undefined {
    return this.#running
  }

  add(request: Request): void {
    if (this.#waiting.length === NOTEBOOK.waitingCellsMax) return abort(request, this.#count())
    this.#waiting.push(request)
    if (this.#running === undefined) void this.#work()
  }

  abortWaiting(): void {
    this.#aborted = this.#waiting.length
  }

  async #work(): Promise<void> {
    while ((this.#running = this.#waiting.shift()) !== undefined) {
      await this.#run(this.#running)
      for (const request of this.#waiting.splice(0, this.#aborted)) abort(request, this.#count())
      this.#aborted = 0
    }
  }

  async #run(request: Request): Promise<void> {
    publishStatus(request, 'busy')
    const reply = await this.#execute(request)
    const { stop_on_error, silent } = request.content
    if (reply['status'] === 'error' && stop_on_error !== false && silent !== true) {
      await wait(ARRIVE_MS)
      // Timers run before sockets are read.
      await nextTurn()
      this.abortWaiting()
    }
    request.reply(reply)
    publishStatus(request, 'idle')
  }
}

export function publishStatus(request: Request, state: 'busy' | 'idle'): void {
  request.publish('status', { execution_state: state })
}

function abort(request: Request, count: number): void {
  publishStatus(request, 'busy')
  request.reply({ status: 'aborted', execution_count: count })
  publishStatus(request, 'idle')
}
