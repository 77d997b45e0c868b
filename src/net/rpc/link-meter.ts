import { type Link, slowdown, SLOWDOWN_MAX } from '../../base/index.ts'

/** The fewest bytes worth confirming with a ping. Smaller frames do not reveal the rate. */
const CONFIRM_BYTES = 16 * 1024
/** The minimum sample for a rate estimate, since a short burst passes a rate limiter unhindered. */
const KNOWN_BYTES = 128 * 1024
/** The time constant of the rate's exponential moving average, in transfer time. */
const RATE_MEMORY_MS = 2_000
/** A rate expires after this long without a sample. */
const RATE_EXPIRY_MS = 600_000
/** A longer pause between two frames ends a burst. */
const BURST_GAP_MS = 10
/** The approximate ping interval during a transfer. */
const CONFIRM_MS = 25
/** `#recentBytes` is what was confirmed in about this time. */
const RECENT_MS = 100
/** The send window when nothing is known. */
const WINDOW_BYTES_MIN = 64 * 1024
/** The initial window assumes 20 Mbit/s. Otherwise it would take many round trips to grow on a high-latency link. */
const ASSUMED_BYTES_PER_MS = 2_500
/** Unanswered pings; more are not sent. */
const PINGS_MAX = 1024
/** From this slowdown of either end on, a sample measures the processors and not the link. */
const OVERLOADED = 2
/** A remote's report expires, so that a past spike does not delay the detection of its failure. */
const SLOWDOWN_EXPIRY_MS = 8_000
/**
 * A route has become slower if, in the last `periods` periods that had a ping, every round trip exceeded the shortest
 * ever by `riseMs`. A smaller or briefer rise also occurs within one busy host.
 */
const ROUTE_CHANGE = { periods: 4, periodMs: 2_000, riseMs: 20 }

interface Ping {
  sentMs: number
  /** Bytes written before it. */
  offset: number
  /** Bytes of the burst that it ends, and when that began. */
  burstBytes: number
  burstMs: number
}

/** The rate of a link, from the transfers on all of its connections. */
export class LinkRate {
  #timed = { bytes: 0, ms: 0, totalBytes: 0, atMs: 0 }
  /** The rate towards this end, as the remote has measured it. */
  #inbound: number | undefined
  /** The remote's slowdown, as its last pong reported it. */
  #reported = { slowdown: 1, atMs: 0 }

  /** The slowdown of the slower end. */
  get slowdown(): number {
    const isFresh = performance.now() - this.#reported.atMs < SLOWDOWN_EXPIRY_MS
    return Math.max(slowdown(), isFresh ? this.#reported.slowdown : 1)
  }

  /** The rate of the slower direction. */
  bytesPerSecond(nowMs: number): number | undefined {
    const rate = Math.min(this.#outbound(nowMs) ?? Infinity, this.#inbound ?? Infinity)
    return rate === Infinity ? undefined : Math.round(rate)
  }

  /** See `Link`. */
  get sampledMs(): number {
    return Math.max(0, Math.round(this.#timed.ms))
  }

  /** A ping's id carries the outbound rate in KiB/s. */
  pingId(nowMs: number): number {
    return Math.min(Math.ceil((this.#outbound(nowMs) ?? 0) / 1024), 0xffff_ffff)
  }

  /** Reads the rate from a ping. 0 means unknown. */
  onPing(id: number): void {
    this.#inbound = id === 0 ? undefined : id * 1024
  }

  /** A pong's id carries its sender's slowdown in tenths. */
  pongId(): number {
    return Math.round(slowdown() * 10)
  }

  /** Reads the slowdown from a pong. */
  onPong(id: number): void {
    this.#reported = { slowdown: Math.min(id / 10, SLOWDOWN_MAX), atMs: performance.now() }
  }

  /** Adds a sample. */
  add(bytes: number, ms: number, nowMs: number): void {
    const timed = this.#timed
    const decay = nowMs - timed.atMs > RATE_EXPIRY_MS ? 0 : Math.exp(-ms / RATE_MEMORY_MS)
    this.#timed = {
      bytes: timed.bytes * decay + bytes,
      ms: timed.ms * decay + ms,
      totalBytes: timed.totalBytes + bytes,
      atMs: nowMs,
    }
  }

  #outbound(nowMs: number): number | undefined {
    const { bytes, ms, totalBytes, atMs } = this.#timed
    const isKnown = totalBytes >= KNOWN_BYTES && ms > 0 && nowMs - atMs <= RATE_EXPIRY_MS
    return isKnown ? (bytes / ms) * 1000 : undefined
  }
}

/**
 * Estimates a connection's rate and round-trip time from real traffic. A ping follows each burst of large frames. Pongs
 * arrive in order, so each acknowledges all bytes before its ping.
 */
export class LinkMeter {
  readonly #pings: Ping[] = []
  #writtenBytes = 0
  #pingedBytes = 0
  #confirmedBytes = 0
  #recentBytes = 0
  #pongMs = 0
  #burst = { bytes: 0, startMs: 0, lastMs: 0 }
  /** The shortest round trip ever. The send window uses it, since a window that grew with a queue would lengthen it. */
  #rttMs: number | undefined
  /** The shortest round trip of each recent period, the newest first. */
  #periods: { startMs: number; rttMs: number }[] = []
  /** False while all round trips were measured under overload. */
  #isRttValid = false
  /** The latest reply or pong took longer than the shortest round trip explains. */
  #wasLate = false
  /** A bulk connection shares the rate of its control connection. */
  rate = new LinkRate()

  get writtenBytes(): number {
    return this.#writtenBytes
  }

  /** Written bytes that the remote is known to have read. */
  get confirmedBytes(): number {
    return this.#confirmedBytes
  }

  /** Written bytes that no ping follows yet. */
  get unpingedBytes(): number {
    return this.#writtenBytes - this.#pingedBytes
  }

  /** False while replies confirm the round trip. Only a ping can tell a slower route from a slow handler. */
  get needsPing(): boolean {
    return this.#wasLate || !this.#isRttValid
  }

  link(nowMs: number): Link {
    const bytesPerSecond = this.rate.bytesPerSecond(nowMs)
    return {
      ...(this.#rttMs === undefined || !this.#isRttValid ? {} : { rttMs: this.#currentRtt(this.#rttMs) }),
      ...(bytesPerSecond === undefined ? {} : { bytesPerSecond, sampledMs: this.rate.sampledMs }),
    }
  }

  /** The send window: enough to saturate the link, while delaying a message by only about `RECENT_MS`. */
  windowBytes(nowMs: number): number {
    return WINDOW_BYTES_MIN + Math.max(this.#recent(nowMs), (this.#rttMs ?? 0) * ASSUMED_BYTES_PER_MS)
  }

  isWindowFull(clock: () => number): boolean {
    const bytes = this.#writtenBytes - this.#confirmedBytes
    return bytes >= WINDOW_BYTES_MIN && bytes >= this.windowBytes(clock())
  }

  /** A whole frame was written. @returns true when a ping should follow it */
  wrote(bytes: number, clock: () => number): boolean {
    this.#writtenBytes += bytes
    const { unpingedBytes } = this
    if (unpingedBytes < CONFIRM_BYTES) return false
    const nowMs = clock()
    if (bytes >= CONFIRM_BYTES) {
      const burst = this.#burst
      const wasIdle = this.#pings.length === 0 && nowMs - burst.lastMs > BURST_GAP_MS
      if (burst.bytes === 0 || wasIdle) this.#burst = { bytes: 0, startMs: nowMs, lastMs: nowMs }
      this.#burst.bytes += bytes
      this.#burst.lastMs = nowMs
    }
    return unpingedBytes >= (this.#recent(nowMs) * CONFIRM_MS) / RECENT_MS
  }

  /** A ping is about to leave. @returns its id; undefined when too many are unanswered */
  ping(nowMs: number): number | undefined {
    if (this.#pings.length >= PINGS_MAX) return undefined
    const { bytes, startMs, lastMs } = this.#burst
    const burstBytes = nowMs - lastMs > BURST_GAP_MS && this.#pings.length === 0 ? 0 : bytes
    this.#pings.push({ sentMs: nowMs, offset: this.#writtenBytes, burstBytes, burstMs: startMs })
    this.#pingedBytes = this.#writtenBytes
    this.#burst.bytes = 0
    return this.rate.pingId(nowMs)
  }

  /** @returns true when it confirms large frames */
  onPong(nowMs: number): boolean {
    const ping = this.#pings.shift()
    if (ping === undefined) return false
    this.#rttMs = Math.min(this.#rttMs ?? Infinity, nowMs - ping.sentMs)
    this.#wasLate = nowMs - ping.sentMs >= this.#rttMs + ROUTE_CHANGE.riseMs
    const isValid = this.rate.slowdown < OVERLOADED
    this.#isRttValid ||= isValid
    // Exclude the round trip and the transfer time of earlier bytes.
    if (isValid && ping.burstBytes > 0)
      this.rate.add(ping.burstBytes, nowMs - Math.max(this.#pongMs, ping.burstMs + this.#rttMs), nowMs)
    const bytes = ping.offset - this.#confirmedBytes
    this.#addRoundTrip(ping.sentMs, nowMs - ping.sentMs, isValid && ping.burstBytes === 0)
    this.#recentBytes = this.#recent(nowMs) + bytes
    this.#confirmedBytes = ping.offset
    this.#pongMs = nowMs
    return bytes >= CONFIRM_BYTES
  }

  /** A reply includes the time of its handler, so it counts only if it shows that the route has not become slower. */
  onReply(sentMs: number, nowMs: number): void {
    if (this.#rttMs === undefined) return
    this.#wasLate = nowMs - sentMs >= this.#rttMs + ROUTE_CHANGE.riseMs
    if (this.#wasLate) return
    this.#rttMs = Math.min(this.#rttMs, nowMs - sentMs)
    this.#addRoundTrip(sentMs, nowMs - sentMs, true)
  }

  /** A ping under overload or behind large frames has waited. It starts no period, so it can only lower the estimate. */
  #addRoundTrip(sentMs: number, rttMs: number, mayRaise: boolean): void {
    const [newest] = this.#periods
    if (mayRaise && sentMs - (newest?.startMs ?? -Infinity) >= ROUTE_CHANGE.periodMs)
      this.#periods = [{ startMs: sentMs, rttMs }, ...this.#periods].slice(0, ROUTE_CHANGE.periods)
    else if (newest !== undefined) newest.rttMs = Math.min(newest.rttMs, rttMs)
  }

  #currentRtt(shortestMs: number): number {
    if (this.#periods.length < ROUTE_CHANGE.periods) return shortestMs
    const recentMs = Math.min(...this.#periods.map(({ rttMs }) => rttMs))
    return recentMs >= shortestMs + ROUTE_CHANGE.riseMs ? recentMs : shortestMs
  }

  #recent(nowMs: number): number {
    return this.#recentBytes * Math.exp((this.#pongMs - nowMs) / (RECENT_MS + (this.#rttMs ?? 0)))
  }
}
