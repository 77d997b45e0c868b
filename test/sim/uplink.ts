import type { VirtualTime } from './virtual-time.ts'

interface Queued {
  leftBytes: number
  onSent: () => void
}

/** Messages in the queue of one connection. More are dropped, as a channel drops notes. */
const QUEUED_MAX = 1_024
/** Rounding must not leave a message unsent for ever. */
const EPSILON_BYTES = 1e-3

/** A host's link of limited bandwidth. Each connection has a queue, and those that are busy share the link evenly, as TCP does. */
export class Uplink {
  readonly #time: VirtualTime
  readonly #queues = new Map<string, Queued[]>()
  #bytesPerMs: number
  /** The queues are as they were then. */
  #asOfMs = 0
  /** Counts the plans for the next event. Only the latest holds. */
  #plan = 0

  constructor(time: VirtualTime, bytesPerSecond: number) {
    this.#time = time
    this.#bytesPerMs = bytesPerSecond / 1_000
  }

  setRate(bytesPerSecond: number): void {
    this.#advance()
    this.#bytesPerMs = bytesPerSecond / 1_000
    this.#planNext()
  }

  /** Calls back when the last byte has left. */
  send(connection: string, bytes: number, onSent: () => void): void {
    this.#advance()
    const queue = this.#queues.get(connection) ?? []
    this.#queues.set(connection, queue)
    if (queue.length < QUEUED_MAX) queue.push({ leftBytes: bytes, onSent })
    this.#planNext()
  }

  #advance(): void {
    const share = ((this.#time.nowMs - this.#asOfMs) * this.#bytesPerMs) / this.#queues.size
    this.#asOfMs = this.#time.nowMs
    for (const [first] of this.#queues.values()) first!.leftBytes -= share
  }

  #planNext(): void {
    const plan = ++this.#plan
    if (this.#queues.size === 0) return
    const leastBytes = Math.min(...this.#queues.values().map(([first]) => first!.leftBytes))
    this.#time.after((leastBytes * this.#queues.size) / this.#bytesPerMs, () => {
      if (plan !== this.#plan) return
      this.#advance()
      const sent: Queued[] = []
      for (const [connection, queue] of this.#queues) {
        if (queue[0]!.leftBytes <= EPSILON_BYTES) sent.push(queue.shift()!)
        if (queue.length === 0) this.#queues.delete(connection)
      }
      this.#planNext()
      for (const { onSent } of sent) onSent()
    })
  }
}
