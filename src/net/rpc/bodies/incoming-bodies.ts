import type { BodyClass } from '../../../base/index.ts'
import { BODY_WINDOW_BYTES_MIN, type ChannelLimits } from '../../config.ts'
import type { BodyBudget } from './body-budget.ts'
import { encodeCredit } from '../frame-codec.ts'
import type { FrameWriter } from '../frame-writer.ts'
import { InboundBody } from './inbound-body.ts'
import { violation } from '../rpc-errors.ts'
import { compacted } from '../tls-records.ts'

export interface IncomingBodiesOptions {
  writer: FrameWriter
  budgets: Record<BodyClass, BodyBudget>
  limits: ChannelLimits
}

export interface IncomingBodyOptions {
  /** Names the body in errors. */
  what: string
  bodyClass: BodyClass
  /** True for replies: a caller may open several and read them in turn, as a shuffle's merge does. */
  isReadInTurn: boolean
  /** Asks the remote to stop sending. */
  onCancel(): void
  onProgress?: (() => void) | undefined
}

/** An inbound body with its flow-control state. */
export interface IncomingBody {
  readonly body: InboundBody
  /** @throws BAD_MESSAGE when the remote sends more than it may. */
  push(bytes: Uint8Array): void
}

/**
 * Flow control for the bodies that a channel receives. A body that is being read, or is queued behind ones that are,
 * sends a credit frame (possibly of 0 bytes) every `progressIntervalMs`. That restarts the timeouts at both ends. The
 * queue ahead of a body is finite, so a stalled one times out even on a busy channel.
 */
export class IncomingBodies {
  readonly #options: IncomingBodiesOptions
  /** The total of all bodies. */
  #receivedBytes = 0
  /** The total outstanding credit, which bounds the bytes in transit. */
  #creditBytes = 0

  constructor(options: IncomingBodiesOptions) {
    this.#options = options
  }

  /**
   * The body of a request has no credit until the class's budget admits it. A reply has the minimum window meanwhile,
   * because its reader may hold the admitted ones, and would deadlock. That is no more than a reply may carry inline.
   */
  receive(id: number, options: IncomingBodyOptions): IncomingBody {
    const { writer, limits } = this.#options
    const budget = this.#options.budgets[options.bodyClass]
    const openedMs = performance.now()
    const activity = { openedMs, movedMs: -Infinity }
    let isAdmitted = false
    let windowBytes = 0
    let creditBytes = 0
    let takenBytes = 0
    /** The value of `#receivedBytes` at which everything queued ahead of this body has arrived. */
    let queueEnd: number | undefined
    let checked = { atMs: openedMs, receivedBytes: this.#receivedBytes }

    const addCredit = (bytes: number): void => {
      creditBytes += bytes
      this.#creditBytes += bytes
    }
    const grant = (bytes: number): void => {
      addCredit(bytes)
      writer.control(encodeCredit(id, bytes))
    }
    const grantTaken = (): void => {
      grant(body.open ? takenBytes : 0)
      takenBytes = 0
    }
    const widen = (bytes: number): void => {
      const addedBytes = bytes - windowBytes
      windowBytes = bytes
      if (addedBytes > 0 && body.open) grant(addedBytes)
    }
    const onMoved = (nowMs: number): void => {
      activity.movedMs = nowMs
      if (!isAdmitted) budget.onMoved(activity)
    }
    const isMoving = (nowMs: number): boolean => {
      if (activity.movedMs > checked.atMs) return true
      if (windowBytes === 0) return budget.hasMoved({ sinceMs: checked.atMs, openedByMs: Infinity })
      if (!body.isAwaited) {
        const openedByMs = isAdmitted
          ? Math.max(openedMs, activity.movedMs) + limits.bodyIdleTimeoutMs
          : Infinity
        return options.isReadInTurn && budget.hasMoved({ sinceMs: checked.atMs, openedByMs })
      }
      queueEnd ??= this.#receivedBytes + this.#creditBytes - creditBytes
      if (this.#receivedBytes === checked.receivedBytes || checked.receivedBytes >= queueEnd) return false
      onMoved(nowMs)
      return true
    }
    const timer = setInterval(() => {
      const nowMs = performance.now()
      if (isMoving(nowMs)) {
        body.restartTimeout()
        grantTaken()
        options.onProgress?.()
      }
      checked = { atMs: nowMs, receivedBytes: this.#receivedBytes }
    }, limits.progressIntervalMs).unref()

    let release = (): void => {}
    const body = new InboundBody({
      what: options.what,
      idleTimeoutMs: limits.bodyIdleTimeoutMs,
      onTake: bytes => {
        onMoved(performance.now())
        queueEnd = undefined
        takenBytes += bytes
        // A quarter of the window at a time takes few frames, and the sender never has to wait.
        if (takenBytes >= windowBytes / 4 && body.open) grantTaken()
      },
      onCancel: () => options.onCancel(),
      onSettled: () => {
        clearInterval(timer)
        this.#creditBytes -= creditBytes
        release()
      },
    })
    release = budget.admit(bytes => {
      isAdmitted = true
      widen(bytes)
    }, activity)
    if (windowBytes === 0 && options.isReadInTurn) widen(BODY_WINDOW_BYTES_MIN)
    return {
      body,
      push: bytes => {
        if (bytes.byteLength > creditBytes) throw violation('more bytes of a body than it has credit')
        this.#receivedBytes += bytes.byteLength
        if (!body.open) return
        addCredit(-bytes.byteLength)
        body.push(compacted(bytes))
      },
    }
  }
}
