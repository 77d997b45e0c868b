/** A request that needs no handler. Its empty reply queues like any other. */
export const ECHO = 'rpc.echo'

/** What a call's timer needs of its channel. */
export interface TimedLink {
  /** Grows while the remote is heard. */
  receivedBytes(): number
  /** Calls back when the remote has read all heads written so far, and the replies that it had by then are here. */
  echo(onEcho: () => void): void
}

export interface CallTimerOptions {
  timeoutMs: number
  link: TimedLink
  /** Called now and then while the call is queued behind bytes that move. */
  onQueued(): void
  onTimeout(): void
}

/** Longest time between two checks. Most calls are over before the first. */
const CHECK_MS_MAX = 500

/**
 * Times a call until its reply, without the time that request and reply spend in queues.
 *
 * Nobody can see into the buffers of kernels and routers, so an echo is sent through them: one early, which shows that the
 * request has arrived, and one at the end, which shows that no reply is on its way. The clock stops while an echo is out.
 * A remote that is silent for the whole timeout is not waited for.
 */
export class CallTimer {
  readonly #options: CallTimerOptions
  readonly #timer: NodeJS.Timeout
  readonly #checksMax: number
  #receivedBytes: number
  #silentChecks = 0
  /** Since the last progress. A new object disowns the echo of the old one. */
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
    this.#silentChecks = isHeard ? 0 : this.#silentChecks + 1
    if (this.#silentChecks >= this.#checksMax) return options.onTimeout()
    const stall = this.#stall
    if (stall.isEchoing) return isHeard ? options.onQueued() : undefined
    const isOver = ++stall.checks >= this.#checksMax
    if (stall.checks > 1 && !isOver) return
    stall.isEchoing = true
    options.link.echo(() => {
      stall.isEchoing = false
      if (isOver && this.#stall === stall) options.onTimeout()
    })
  }
}
