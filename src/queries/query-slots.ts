import { hasCode, raceAbort, ShoalError, withDeadline } from '../base/index.ts'
import { SQL_API } from './config.ts'

/** One reader, or all holders of a token. */
interface User {
  reader: string | undefined
  running: number
  waiting: Set<() => void>
  /** When it arrived, or last got a slot. */
  turn: number
}

/**
 * Decides which of a peer's queries run. Each user has a queue, and a free slot goes to the user with the fewest running
 * queries. A reader gets the last free slot only for its first query, so it cannot take them all.
 */
export class QuerySlots {
  /** Only those with a running or waiting query. */
  readonly #users = new Map<string | undefined, User>()
  #running = 0
  #turns = 0

  /** @returns a function that frees the slot @throws BUSY */
  async acquire(reader: string | undefined, signal: AbortSignal): Promise<() => void> {
    const user = this.#users.get(reader) ?? { reader, running: 0, waiting: new Set(), turn: this.#turns++ }
    if (this.#mayRun(user)) this.#occupy(user)
    else await this.#wait(user, signal)
    return () => this.#release(user)
  }

  #mayRun({ reader, running }: User): boolean {
    const reserved = reader !== undefined && running > 0 ? 1 : 0
    return this.#running + reserved < SQL_API.runningMax
  }

  #occupy(user: User): void {
    this.#users.set(user.reader, user)
    this.#running++
    user.running++
    user.turn = this.#turns++
  }

  async #wait(user: User, signal: AbortSignal): Promise<void> {
    const all = this.#users.values().reduce((sum, { waiting }) => sum + waiting.size, 0)
    if (user.waiting.size >= SQL_API.waitingMax || all >= SQL_API.allWaitingMax)
      throw busy(user, `${all} more wait`)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#users.set(user.reader, user)
    user.waiting.add(resolve)
    using deadline = withDeadline('a slot for the query', SQL_API.waitMs, signal)
    try {
      await raceAbort(promise, deadline)
    } catch (error) {
      // It may have been given the slot at the same moment.
      if (user.waiting.delete(resolve)) this.#forgetIfIdle(user)
      else this.#release(user)
      throw hasCode(error, 'TIMEOUT') ? busy(user, `none of them ended in ${SQL_API.waitMs / 1000} s`) : error
    }
  }

  #release(user: User): void {
    this.#running--
    user.running--
    this.#forgetIfIdle(user)
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      const start = next.waiting.values().next().value!
      next.waiting.delete(start)
      this.#occupy(next)
      start()
    }
  }

  #next(): User | undefined {
    const ready = [...this.#users.values()].filter(user => user.waiting.size > 0 && this.#mayRun(user))
    return ready.sort((a, b) => a.running - b.running || a.turn - b.turn)[0]
  }

  #forgetIfIdle({ reader, running, waiting }: User): void {
    if (running === 0 && waiting.size === 0) this.#users.delete(reader)
  }
}

function busy({ reader }: User, reason: string): ShoalError<'BUSY'> {
  const limit = SQL_API.runningMax
  const share = reader === undefined ? '' : `, at most ${Math.max(1, limit - 1)} of them for one reader`
  return new ShoalError(
    'BUSY',
    { what: 'queries over HTTP', limit },
    `this peer runs ${limit} queries at a time${share}, and ${reason}; try again later, or ask another peer`,
  )
}
