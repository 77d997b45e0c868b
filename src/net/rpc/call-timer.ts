/** A request that needs no handler. Its empty reply queues like any other. */
export const ECHO = 'rpc.echo'

/** What a call's timer needs of its channel. */
export interface TimedLink {
  /** Increases whenever the remote sends anything. */
  receivedBytes(): number
  /** The factor by which overload of either end stretches the timeout. */
  slowdown(): number
  /** Calls back when the remote has read all heads written so far, and the replies that it had by then are here. */
  echo(onEcho: () => void): void
}

export interface CallTimerOptions {
  timeoutMs: number
  link: TimedLink
  /** Called periodically while the call is queued behind traffic that makes progress. */
  onQueued(): void
  onTimeout(): void
}

/** Longest time between two checks. Most calls are over before the first. */
const CHECK_MS_MAX = 500

/**
 * A call timeout that excludes the time that request and reply spend in queues.
 *
 * Kernel and router buffers are not observable, so echoes are sent through them: an early one shows that the request
 * has arrived, and a final one that no reply is in transit. The clock stops while an echo is outstanding, unless the
 * remote is silent for the whole timeout.
 */
export class CallTimer {
  readonly #options: CallTimerOptions
  readonly #timer: NodeJS.Timeout
  readonly #checksMax: number
  #receivedBytes: number
  #silentChecks = 0
  /** The state since the last progress. Replacing the object invalidates its pending echo. */
  #stall = { checks: 0, isEchoing: false }

  constructor(options: CallTimerOptions) {
    this.#options = options
    const checkMs = Math.max(1, Math.min(CHECK_MS_MAX, options.timeoutMs / 4))
    this.#checksMax = Math.ceil(options.timeoutMs / checkMs)
    this.#receivedBytes = options.link.receivedBytes()
    this.#timer = setInterval(() => this.#check(), checkMs)
  }

  /** The call has made progress. */
  restart(): void {
    this.#stall = { checks: 0, isEchoing: false }
    this.#timer.refresh()
  }

  stop(): void {
    this.#stall = { checks: 0, isEchoing: false }
    clearInterval(this.#timer)
  }

  #check(): void {
    const options = this.#options
    const receivedBytes = options.link.receivedBytes()
    const isHeard = receivedBytes !== this.#receivedBytes
    this.#receivedBytes = receivedBytes
    const elapsed = 1 / options.link.slowdown()
    this.#silentChecks = isHeard ? 0 : this.#silentChecks + elapsed
    if (this.#silentChecks >= this.#checksMax) return options.onTimeout()
    const stall = this.#stall
    if (stall.isEchoing) return isHeard ? options.onQueued() : undefined
    const isFirst = stall.checks < 1 && stall.checks + elapsed >= 1
    stall.checks += elapsed
    const isOver = stall.checks >= this.#checksMax
    if (!isFirst && !isOver) return
    stall.isEchoing = true
    options.link.echo(() => {
      stall.isEchoing = false
      if (isOver && this.#stall === stall) options.onTimeout()
    })
  }
}
