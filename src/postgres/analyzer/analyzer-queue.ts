import { serialize } from 'node:v8'
import { hasCode, moduleBeside, withDeadline } from '../../base/index.ts'
import { INTEGER, VARCHAR } from '../../rows/types/data-type.ts'
import { POSTGRES } from '../config.ts'
import type { TranslationRequest } from '../dialect/analyzer.ts'
import { errorFields, failure } from '../errors.ts'
import { PgliteProcess } from '../pglite/pglite-process.ts'
import { ANSWER } from '../request.ts'
import { jsonMessage } from '../wire/encoding.ts'

const MAIN = moduleBeside(import.meta.url, 'analyzer-main')

/** PostgreSQL's code is compiled when it first runs, and its caches of the system tables start empty. */
const WARM_UP: TranslationRequest = {
  sql: 'SELECT name, sum(id) FROM warm WHERE id <> 0 GROUP BY name ORDER BY 2 LIMIT 1',
  parameters: [],
  values: [],
  inputZones: { literals: 'UTC', values: 'UTC' },
  tables: [
    {
      name: 'warm',
      columns: [
        { name: 'id', type: INTEGER },
        { name: 'name', type: VARCHAR },
      ],
    },
  ],
}

interface Waiter {
  reader: string | undefined
  question: Uint8Array
  resolve: (answer: Uint8Array) => void
}

/** Takes questions to a peer's only analyzer, one at a time. Each waiter holds a query slot, so those bound the queue. */
export class AnalyzerQueue {
  readonly #waiting = new Set<Waiter>()
  #process: PgliteProcess<Uint8Array> | undefined
  #isServing = false

  /**
   * Never rejects: an error is an answer too.
   * @param signal Withdraws a waiting question. One that has begun goes on, because a restart would delay all users.
   */
  async ask(reader: string | undefined, question: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    if (signal.aborted) return errorAnswer(signal.reason)
    const { promise, resolve } = Promise.withResolvers<Uint8Array>()
    const waiter = { reader, question, resolve }
    const withdraw = (): void => this.#refuse(waiter, signal.reason)
    signal.addEventListener('abort', withdraw)
    this.#waiting.add(waiter)
    if (!this.#isServing) void this.#serve()
    return await promise.finally(() => signal.removeEventListener('abort', withdraw))
  }

  /** Starts the process. It never rejects. */
  async warmUp(): Promise<void> {
    await this.ask(undefined, serialize(WARM_UP), new AbortController().signal)
  }

  close(): void {
    for (const waiter of this.#waiting) this.#refuse(waiter, failure('shutdown', 'this peer is stopping'))
    this.#process?.kill()
  }

  #refuse(waiter: Waiter, error: unknown): void {
    this.#waiting.delete(waiter)
    waiter.resolve(errorAnswer(error))
  }

  async #serve(): Promise<void> {
    this.#isServing = true
    for (let waiter = this.#next(); waiter !== undefined; waiter = this.#next(waiter)) {
      this.#waiting.delete(waiter)
      waiter.resolve(await this.#analyze(waiter.question).catch(errorAnswer))
    }
    this.#isServing = false
  }

  /** No user has two turns in a row while another waits. */
  #next(last?: Waiter): Waiter | undefined {
    const waiting = [...this.#waiting]
    return waiting.find(({ reader }) => reader !== last?.reader) ?? waiting[0]
  }

  async #analyze(question: Uint8Array): Promise<Uint8Array> {
    if (this.#process?.isAlive !== true) {
      this.#process = new PgliteProcess('analyzer', MAIN)
      using start = withDeadline('the start of the analyzer', POSTGRES.analyzerStartMs)
      await this.#process.started(start)
    }
    using deadline = withDeadline('the analysis of this query', POSTGRES.analysisMs)
    try {
      return await this.#process.ask(question, deadline)
    } catch (error) {
      throw hasCode(error, 'TIMEOUT') ? failure('tooComplex', error.message) : error
    }
  }
}

function errorAnswer(error: unknown): Uint8Array {
  return jsonMessage(ANSWER.error, errorFields(error))
}
