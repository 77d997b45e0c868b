/**
 * The protocol between a peer and the watchdog thread of a worker process. A message is three numbers, so that the
 * thread can reply at once and needs no codec.
 */
export const WATCHDOG = {
  /** To the worker: start no more tasks of the batch. */
  closeBatch: 1,
  /** To the worker: stop the task with this batch and number. */
  stopTask: 2,
  /** To the worker: a request number, and 1 if the memory is granted. */
  granted: 3,
  /** To the worker: 1 when memory pressure begins, 0 when it ends. */
  shortage: 7,
  /** To the worker: 1 when the peer begins to check memory, 0 when all its workers are idle. */
  monitor: 9,
  /** From the worker: a batch, and how many of its tasks have started. */
  batchClosed: 4,
  /** From the worker: a request number, and the total task memory wanted in MiB. */
  want: 5,
  /** From the worker: resident MiB, and the number of unreported output lines. */
  state: 6,
  /** From the worker: cumulative CPU time in milliseconds. */
  processor: 8,
} as const

export type WatchdogMessage = readonly [kind: number, first: number, second: number]

const BYTES = 12

export function watchdogMessage(...numbers: WatchdogMessage): Uint8Array {
  const bytes = new Uint8Array(BYTES)
  const view = new DataView(bytes.buffer)
  for (const [index, number] of numbers.entries()) view.setUint32(4 * index, number)
  return bytes
}

/** Parses messages from arbitrarily split bytes. */
export class WatchdogReader {
  readonly #message = new Uint8Array(BYTES)
  #have = 0

  push(chunk: Uint8Array): WatchdogMessage[] {
    const messages: WatchdogMessage[] = []
    for (const byte of chunk) {
      this.#message[this.#have++] = byte
      if (this.#have < BYTES) continue
      this.#have = 0
      const view = new DataView(this.#message.buffer)
      messages.push([view.getUint32(0), view.getUint32(4), view.getUint32(8)])
    }
    return messages
  }
}
