import { slowdown } from '../../base/index.ts'
import type { ChannelLimits } from '../config.ts'

export interface LivenessMonitorOptions {
  limits: Pick<ChannelLimits, 'pingIntervalMs' | 'keepAliveMs' | 'suspectMs' | 'idleLimitMs'>
  /** The silence limit while no request is in flight. */
  restLimitMs: number
  /** True while requests are in flight. */
  isBusy(): boolean
  ping(): void
  /** False while replies show the round trip. @default true */
  needsPing?(): boolean
  /** The factor by which silence limits are stretched. @default that of this process */
  slowdown?(): number
  /** Called at each check while the remote is suspect, and with false when it recovers. */
  onSuspect?(isSuspect: boolean): void
  onSilent(limitMs: number): void
}

/** A read of this size is part of a transfer, behind which the remote's own pings may be queued. */
const TRANSFER_BYTES = 4096
/** Pings also measure the link, so one is sent after this many keep-alive intervals whatever the traffic. */
const MEASURE_INTERVALS = 4
/** Unless replies show the round trip, a request is preceded by a ping after this many ping intervals. */
const REMEASURE_INTERVALS = 2
/** A keep-alive is early by up to this share of its interval. The end that hears it then need not send its own. */
const JITTER_SHARE = 0.1

/**
 * Detects a silent remote. It checks every second while requests are in flight or a message is unanswered, and
 * otherwise sends a ping after `keepAliveMs` of silence.
 */
export class LivenessMonitor {
  readonly #options: LivenessMonitorOptions
  #pollTimer: NodeJS.Timeout | undefined
  #keepAlive: NodeJS.Timeout | undefined
  #isStopped = false
  #isSuspect = false
  #receivedMs = 0
  #pingedMs = 0
  #polledMs = 0
  /** When the wait for a response began. Cleared by any inbound bytes. */
  #awaitedMs: number | undefined
  /** When the current period with requests in flight began. */
  #busyMs: number | undefined

  constructor(options: LivenessMonitorOptions) {
    this.#options = options
    this.#measureAfter(options.limits.pingIntervalMs)
  }

  /** True once a response has been outstanding for `suspectMs`. */
  get isSuspect(): boolean {
    return this.#isSuspect
  }

  /** When bytes of the remote last arrived, by `performance.now()`. */
  get receivedMs(): number {
    return this.#receivedMs
  }

  onReceived(bytes: number): void {
    this.#receivedMs = performance.now()
    this.#awaitedMs = undefined
    if (this.#busyMs === undefined) this.#stopPolling()
    if (bytes >= TRANSFER_BYTES && this.#receivedMs - this.#pingedMs >= this.#options.limits.pingIntervalMs)
      this.#ping()
    if (!this.#isSuspect) return
    this.#isSuspect = false
    this.#options.onSuspect?.(false)
  }

  /** Starts monitoring, until no request is in flight. */
  begin(): void {
    const nowMs = performance.now()
    const isStale = nowMs - this.#pingedMs >= REMEASURE_INTERVALS * this.#options.limits.pingIntervalMs
    // `#measureAfter` sends the first pings of a new connection.
    if (isStale && this.#pingedMs > 0 && this.#options.needsPing?.() !== false) this.#ping()
    this.#busyMs ??= nowMs
    this.#startPolling()
  }

  /** Called for each one-way message. Most are replies or get one, so they cause no ping. */
  onNoteSent(): void {
    if (this.#pollTimer !== undefined) return
    if (performance.now() - this.#receivedMs > this.#options.limits.pingIntervalMs) this.#await()
  }

  /** Pings the remote and expects a response. */
  check(): void {
    this.#await()
    this.#ping()
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#keepAlive)
    this.#stopPolling()
  }

  /** The first pings come sooner: they measure the round trip. */
  #measureAfter(delayMs: number): void {
    const { keepAliveMs } = this.#options.limits
    if (delayMs >= keepAliveMs) return this.#keepAliveAfter(keepAliveMs)
    this.#keepAlive = setTimeout(() => {
      this.#measureAfter(delayMs * 4)
      this.check()
    }, delayMs).unref()
  }

  #keepAliveAfter(delayMaxMs: number): void {
    const { keepAliveMs } = this.#options.limits
    const jitterMs = keepAliveMs * JITTER_SHARE
    const delayMs = delayMaxMs - Math.random() * jitterMs
    this.#keepAlive = setTimeout(() => {
      const dueMs = Math.min(this.#receivedMs + keepAliveMs, this.#pingedMs + MEASURE_INTERVALS * keepAliveMs)
      const leftMs = dueMs - performance.now()
      if (leftMs > jitterMs) return this.#keepAliveAfter(leftMs)
      this.#keepAliveAfter(keepAliveMs)
      this.check()
    }, delayMs).unref()
  }

  #ping(): void {
    if (this.#isStopped) return
    this.#pingedMs = performance.now()
    this.#options.ping()
  }

  #await(): void {
    this.#awaitedMs ??= performance.now()
    this.#startPolling()
  }

  #startPolling(): void {
    if (this.#pollTimer !== undefined || this.#isStopped) return
    this.#polledMs = performance.now()
    this.#pollTimer = setInterval(() => this.#poll(), this.#options.limits.pingIntervalMs).unref()
  }

  #stopPolling(): void {
    clearInterval(this.#pollTimer)
    this.#pollTimer = undefined
  }

  #poll(): void {
    const { pingIntervalMs, suspectMs, idleLimitMs } = this.#options.limits
    const nowMs = performance.now()
    if (!this.#options.isBusy()) this.#busyMs = undefined
    if (this.#busyMs !== undefined) this.#awaitedMs ??= Math.max(this.#receivedMs, this.#busyMs)
    if (this.#awaitedMs === undefined) return this.#stopPolling()
    // Discount a pause of this process, during which the remote's bytes may have gone unread.
    const lateMs = nowMs - this.#polledMs - pingIntervalMs
    this.#polledMs = nowMs
    if (lateMs > pingIntervalMs / 2) this.#awaitedMs = Math.min(nowMs, this.#awaitedMs + lateMs)
    // Overload discounts each interval as it passes, so that its end does not turn past silence into a timeout.
    const factor = this.#options.slowdown?.() ?? slowdown()
    this.#awaitedMs += Math.min(pingIntervalMs, nowMs - this.#awaitedMs) * (1 - 1 / factor)
    const silentMs = nowMs - this.#awaitedMs
    if (Math.min(silentMs, nowMs - (this.#busyMs ?? nowMs)) >= idleLimitMs)
      return this.#options.onSilent(idleLimitMs)
    const { restLimitMs } = this.#options
    if (silentMs >= restLimitMs) return this.#options.onSilent(restLimitMs)
    if (silentMs >= pingIntervalMs / 2) this.#ping()
    // Timers may fire a little early, which must not cost a whole interval.
    if (silentMs < suspectMs - pingIntervalMs / 10) return
    this.#isSuspect = true
    this.#options.onSuspect?.(true)
  }
}
