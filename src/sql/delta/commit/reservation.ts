import { AsyncLocalStorage } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import { sleep, withDeadline, type AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { LOG_FOLDER } from '../log/log-files.ts'
import { namesInLog, removeFromLog } from './log-markers.ts'
import { nextTicket, RESERVATION_PREFIX, ticketOf, TurnMachine } from './turn.machine.ts'

const RENEW_EVERY_MS = 1_000
const REQUEST_TIMEOUT_MS = 10_000
const HOLD_MIN_MS = 60_000

const held = new AsyncLocalStorage<Reservation>()

/**
 * An empty file in a table's log that asks other writers to delay their commits. It is only advice: every commit is
 * still checked for conflicts, so a reservation that is lost or ignored costs a rerun at worst.
 */
export class Reservation implements AsyncDisposable {
  readonly #files: FileResolver
  readonly #table: string
  readonly #released = new AbortController()
  #ticket: string | undefined
  #renewals: Promise<void> | undefined
  #heartbeat = 0
  #untilMs = Infinity

  constructor(files: FileResolver, table: string) {
    this.#files = files
    this.#table = table
  }

  /** The table's reservation, if the caller runs under one. */
  static current(table: string): Reservation | undefined {
    const reservation = held.getStore()
    return reservation !== undefined && reservation.#table === table ? reservation : undefined
  }

  /** Undefined before `acquire`. */
  get ticket(): string | undefined {
    return this.#ticket
  }

  /** Waits for earlier reservations, and then holds this one for `holdMs`, or a minute if that is longer. */
  async acquire(holdMs: number, options: AbortOptions): Promise<void> {
    this.#untilMs = Infinity
    try {
      if (this.#renewals === undefined) await this.#renew(options)
      this.#renewals ??= this.#keepRenewing()
      await waitForTurn(this.#files, this.#table, this.#ticket, options)
    } catch {
      // The write can do without it, and reports a lasting fault itself.
      options.signal?.throwIfAborted()
    }
    this.#untilMs = performance.now() + Math.max(holdMs, HOLD_MIN_MS)
  }

  /** The commits that `write` makes to the table do not wait for this reservation. */
  run<T>(write: () => Promise<T>): Promise<T> {
    return held.run(this, write)
  }

  /** If the removal fails, the next writer finds the reservation abandoned. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#ticket === undefined) return
    this.#released.abort()
    await this.#renewals
    await this.#tryRequest(async options => {
      const names = await namesInLog(this.#files, this.#table, `${this.#ticket}.`, options)
      await removeFromLog(this.#files, this.#table, names, options)
    })
  }

  async #keepRenewing(): Promise<void> {
    const { signal } = this.#released
    for (;;) {
      await sleep(RENEW_EVERY_MS, { signal }).catch(() => undefined)
      if (signal.aborted) return
      if (performance.now() < this.#untilMs) await this.#tryRequest(options => this.#renew(options))
    }
  }

  /** It lists first, because another writer may have removed the file, or a failed rename may have taken effect. */
  async #renew(options: AbortOptions): Promise<void> {
    const log = `${this.#table}/${LOG_FOLDER}`
    const names = await namesInLog(this.#files, this.#table, RESERVATION_PREFIX, options)
    this.#ticket ??= nextTicket(names, randomUUID())
    const own = names.find(name => ticketOf(name) === this.#ticket)
    const next = `${log}/${this.#ticket}.${this.#heartbeat++}`
    if (own === undefined) await this.#files.store.put(next, new Uint8Array(), options)
    else await this.#files.store.rename(`${log}/${own}`, next, options)
  }

  async #tryRequest(request: (options: AbortOptions) => Promise<void>): Promise<void> {
    using signal = withDeadline(`the reservation of ${this.#table}`, REQUEST_TIMEOUT_MS)
    await request({ signal }).catch(() => undefined)
  }
}

/** Drives a `TurnMachine`. @param own The writer's ticket, if it has one. */
export async function waitForTurn(
  files: FileResolver,
  table: string,
  own: string | undefined,
  options: AbortOptions,
): Promise<void> {
  const machine = new TurnMachine(own)
  for (;;) {
    const wait = machine.step(await namesInLog(files, table, RESERVATION_PREFIX, options))
    if (wait === undefined) return
    await removeFromLog(files, table, wait.abandoned, options)
    await sleep(wait.pauseMs, options)
  }
}
