import type { CallRecord, TaskInput, TaskPorts } from '../plan/task.ts'
import { abbreviate } from './failed-element.ts'

/** The most elements that a record names. */
const NAMED_MAX = 32
/** Recording a call takes some microseconds. A function may record this many at once, and one more in each interval. */
const BURST_CALLS = 1_000
const CALL_INTERVAL_MS = 0.5
/** A synchronous function that exceeds that rate makes this many calls without a record. */
const SKIPPED_CALLS = 8_192
/** Asynchronous calls that take longer on average may cost money, and are not repeated only to name one. */
const COSTLY_MS = 1

/** A tracked function, and its counts in the running attempt. */
export class CallSite {
  /** The id of its closure. */
  readonly id: number
  /** How many more calls may bypass the tracker. */
  skips = 0
  /** Includes those that `skips` still allows. */
  calls = 0
  /** The number of the first call that the record does not cover. */
  skippedFrom: number | undefined
  isAsync = false
  endedCalls = 0
  endedMs = 0
  /** The token bucket, which outlives attempts, so that many small tasks stay quick. */
  tokens = BURST_CALLS
  refilledMs = 0

  constructor(id: number) {
    this.id = id
  }
}

export interface Call {
  site: CallSite
  /** One element, or a batch. */
  elements: readonly unknown[]
  /** The element that earlier operators turned into this one. */
  origin: unknown
  beganMs: number
  names: string[]
}

interface Attempt {
  ports: Pick<TaskPorts, 'cancelled' | 'recordCalls'>
  recordFrom: Map<number, number>
}

/**
 * Keeps a record of the calls in flight outside the worker, so that its peer can name their elements after a crash or a
 * timeout. For calls that are too frequent to record, it notes where they began. Another run can then record just those.
 */
export class CallTracker {
  readonly #sites = new Map<number, CallSite>()
  /** Oldest first. */
  readonly #inFlight = new Set<Call>()
  /** Undefined between attempts, and once the attempt is cancelled. */
  #attempt: Attempt | undefined
  /** Whether the record names elements, and so must follow the calls that end. */
  #isNaming = false

  siteOf(id: number): CallSite {
    return this.#sites.getOrInsertComputed(id, () => new CallSite(id))
  }

  /** Tracks the calls of one attempt, until the result is disposed of. */
  track({ tracking }: TaskInput, ports: Attempt['ports']): Disposable {
    for (const site of this.#sites.values())
      Object.assign(site, { skips: 0, calls: 0, skippedFrom: undefined, endedCalls: 0, endedMs: 0 })
    this.#attempt = { ports, recordFrom: new Map(tracking?.recordFrom) }
    this.#isNaming = false
    return {
      [Symbol.dispose]: () => {
        this.#running()?.ports.recordCalls?.(undefined)
        this.#attempt = undefined
        this.#inFlight.clear()
      },
    }
  }

  /** @returns undefined if the call is not tracked */
  begin(site: CallSite, elements: readonly unknown[], origin?: unknown): Call | undefined {
    const attempt = this.#running()
    if (attempt === undefined) {
      site.skips = SKIPPED_CALLS
      return undefined
    }
    const call: Call = { site, elements, origin, beganMs: performance.now(), names: [] }
    const number = site.calls++
    const untilWanted = (attempt.recordFrom.get(site.id) ?? Infinity) - number
    if ((untilWanted <= 0 && -untilWanted < SKIPPED_CALLS) || takeToken(site, call.beganMs)) {
      site.skippedFrom = undefined
      this.#inFlight.add(call)
      this.#record(attempt, this.#inFlight)
      return call
    }
    if (site.isAsync) {
      // It stays in memory, from where a cancellation or a later call records it.
      const isNews = this.#isNaming || site.skippedFrom === undefined
      if (isNews) site.skippedFrom = number
      this.#inFlight.add(call)
      if (isNews) this.#record(attempt, new Set())
      return call
    }
    // The debt keeps it from being recorded again until its calls slow down.
    site.tokens = -BURST_CALLS
    site.skippedFrom = number
    site.skips = (untilWanted > 0 ? Math.min(untilWanted, SKIPPED_CALLS) : SKIPPED_CALLS) - 1
    site.calls += site.skips
    this.#record(attempt, this.#inFlight)
    return undefined
  }

  end(call: Call): void {
    const attempt = this.#running()
    if (attempt === undefined || !this.#inFlight.delete(call)) return
    call.site.endedCalls++
    call.site.endedMs += performance.now() - call.beganMs
    if (this.#isNaming) this.#record(attempt, this.#inFlight)
  }

  /** The record of a cancelled attempt is final, because its calls may end only in response to that. */
  #running(): Attempt | undefined {
    if (this.#attempt?.ports.cancelled() !== true) return this.#attempt
    this.#attempt.ports.recordCalls?.({ ...named(this.#inFlight), skipped: [] })
    this.#attempt = undefined
    return undefined
  }

  #record({ ports }: Attempt, calls: ReadonlySet<Call>): void {
    this.#isNaming = calls.size > 0
    ports.recordCalls?.({ ...named(calls), skipped: this.#skipped(calls) })
  }

  /** Empty if another run is needless or costly. */
  #skipped(calls: ReadonlySet<Call>): CallRecord['skipped'] {
    const skipped: CallRecord['skipped'] = []
    for (const [id, site] of this.#sites) {
      if (site.isAsync && site.calls > 0 && site.endedMs >= COSTLY_MS * site.endedCalls) return []
      if (site.skippedFrom !== undefined) skipped.push([id, site.skippedFrom])
    }
    return skipped.length > 0 && calls.values().every(({ site }) => site.isAsync) ? skipped : []
  }
}

function takeToken(site: CallSite, nowMs: number): boolean {
  site.tokens = Math.min(BURST_CALLS, site.tokens + (nowMs - site.refilledMs) / CALL_INTERVAL_MS)
  site.refilledMs = nowMs
  if (site.tokens < 1) return false
  site.tokens--
  return true
}

/** The oldest calls are the likeliest to hang, and the newest to crash. */
function named(inFlight: ReadonlySet<Call>): Omit<CallRecord, 'skipped'> {
  const calls = [...inFlight]
  const newest = calls.length > NAMED_MAX ? calls.slice(-1) : []
  const elements: string[] = []
  for (const call of [...calls.slice(0, NAMED_MAX - newest.length), ...newest])
    for (let i = 0; i < call.elements.length && elements.length < NAMED_MAX; i++)
      elements.push((call.names[i] ??= nameOf(call.elements[i], call.origin)))
  return { elements, count: calls.reduce((sum, call) => sum + call.elements.length, 0) }
}

function nameOf(element: unknown, origin: unknown): string {
  const name = abbreviate(element)
  return origin === undefined || Object.is(origin, element) ? name : `${name} from ${abbreviate(origin)}`
}
