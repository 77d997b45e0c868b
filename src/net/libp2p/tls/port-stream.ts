import { Duplex } from 'node:stream'
import type { MessagePort } from 'node:worker_threads'
import { asError } from '../../../base/caught-value.ts'

/** Unacknowledged bytes at which the writer waits. */
const WINDOW_BYTES = 3 * 2 ** 20
const ACK_BYTES = 2 ** 20
/** Corked writes share a message, up to about this size: the largest frame and a ping. */
const BATCH_BYTES = 2 ** 20 + 1024

/** Bytes, the count of acknowledged bytes, the end of the bytes, or a failure. */
type PortMessage = ArrayBuffer | number | null | Error

/** A byte stream between two threads, with flow control. Destroying one end closes the other. Readers own their chunks. */
export class PortStream extends Duplex {
  readonly #port: MessagePort
  #sentBytes = 0
  #takenBytes = 0
  #onWindow: (() => void) | undefined

  constructor(port: MessagePort) {
    super({ highWaterMark: BATCH_BYTES })
    this.#port = port
    port.on('message', (message: PortMessage) => {
      if (message instanceof ArrayBuffer) {
        this.#takenBytes += message.byteLength
        this.push(this.chunkOf(message))
      } else if (typeof message === 'number') this.#onAck(message)
      else if (message === null) this.push(null)
      else if (message instanceof Error) this.destroy(message)
    })
    port.once('close', () => {
      if (this.readableLength === 0) this.destroy()
      else this.once('end', () => this.destroy()).push(null)
    })
  }

  /**
   * Sends bytes at once, bypassing the queue of `write`. If they fill their buffer, that is transferred.
   * @returns false when the window is full; `onWindow` is then called when it has opened
   */
  transfer(bytes: Uint8Array, onWindow: () => void): boolean {
    const { buffer, byteLength } = bytes
    const isWhole = buffer instanceof ArrayBuffer && buffer.byteLength === byteLength
    const own = isWhole ? buffer : new Uint8Array(bytes).buffer
    this.#port.postMessage(own, [own])
    this.#sentBytes += byteLength
    if (this.#sentBytes < WINDOW_BYTES) return true
    this.#onWindow = onWindow
    return false
  }

  override _writev(writes: { chunk: Uint8Array }[], done: (error?: Error) => void): void {
    try {
      if (this.transfer(Buffer.concat(writes.map(({ chunk }) => chunk)), done)) done()
    } catch (error) {
      done(asError(error))
    }
  }

  override _read(): void {
    if (this.#takenBytes < ACK_BYTES) return
    this.#port.postMessage(this.#takenBytes)
    this.#takenBytes = 0
  }

  override _final(done: () => void): void {
    this.#port.postMessage(null)
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // A cause might not be cloneable.
    if (error !== null) this.#port.postMessage(new Error(error.message))
    this.#port.close()
    done(error)
  }

  protected chunkOf(received: ArrayBuffer): Buffer {
    return Buffer.from(received)
  }

  #onAck(bytes: number): void {
    this.#sentBytes -= bytes
    if (this.#sentBytes >= WINDOW_BYTES) return
    const onWindow = this.#onWindow
    this.#onWindow = undefined
    onWindow?.()
  }
}
