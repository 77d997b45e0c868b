import type { Socket } from 'node:net'
import { TLSSocket, type SecureContext } from 'node:tls'
import { raceAbort } from '../../base/index.ts'
import { POSTGRES } from '../config.ts'
import { errorFields, failure } from '../errors.ts'
import { ByteQueue } from './byte-queue.ts'
import { errorResponse } from './server-messages.ts'

/** Bytes that are read ahead, and bytes of output that wait for a flush. */
const BUFFER_BYTES = 64 * 1024
/** How long a client has to take its last error. */
const LINGER_MS = 1_000

/** A client's connection, as messages with backpressure in both directions. */
export class ClientSocket {
  readonly address: string
  readonly #closed = new AbortController()
  /** Aborts when either side ends the connection. */
  readonly signal = this.#closed.signal
  readonly #input = new ByteQueue()
  readonly #output = new ByteQueue()
  #socket: Socket
  #arrived: PromiseWithResolvers<void> | undefined

  constructor(socket: Socket) {
    this.address = socket.remoteAddress ?? ''
    this.#socket = this.#watched(socket)
  }

  get isEncrypted(): boolean {
    return this.#socket instanceof TLSSocket
  }

  startTls(secureContext: SecureContext): void {
    // Somebody on the path could have added them, and they would count as encrypted.
    if (this.#input.length > 0)
      throw failure('protocolViolation', 'unencrypted data follows the request for TLS')
    this.#socket.removeAllListeners('data').write('S')
    this.#socket = this.#watched(new TLSSocket(this.#socket, { isServer: true, secureContext }))
  }

  /** The first messages have no type. */
  async readStartup(): Promise<Buffer> {
    return await this.#readBody(POSTGRES.loginMessageBytes)
  }

  async read(bytesMax: number): Promise<{ type: string; body: Buffer }> {
    const type = (await this.#take(1)).toString('latin1')
    return { type, body: await this.#readBody(bytesMax) }
  }

  /** Buffers whole messages. */
  send(messages: Uint8Array): void {
    this.#output.push(messages)
  }

  async flushIfFull(signal = this.signal): Promise<void> {
    if (this.#output.length >= BUFFER_BYTES) await this.flush(signal)
  }

  async flush(signal = this.signal): Promise<void> {
    this.signal.throwIfAborted()
    const bytes = this.#output.take(this.#output.length)
    await raceAbort(new Promise(resolve => this.#socket.write(bytes, resolve)), signal)
  }

  /** @param error Is sent to the client as fatal. */
  close(error?: unknown): void {
    if (this.signal.aborted) return
    if (error !== undefined) this.send(errorResponse('FATAL', errorFields(error)))
    this.#socket.end(this.#output.take(this.#output.length))
    setTimeout(() => this.#socket.destroy(), LINGER_MS).unref()
    this.#onClose()
  }

  #watched(socket: Socket): Socket {
    socket.on('data', (chunk: Buffer) => {
      if (this.signal.aborted) return
      this.#input.push(chunk)
      if (this.#input.length >= BUFFER_BYTES) socket.pause()
      this.#arrived?.resolve()
    })
    return socket.on('error', () => socket.destroy()).on('close', () => this.#onClose())
  }

  #onClose(): void {
    this.#closed.abort(failure('cancelled', 'the connection is closed'))
  }

  async #readBody(bytesMax: number): Promise<Buffer> {
    const length = (await this.#take(4)).readInt32BE()
    if (length < 4) throw failure('protocolViolation', 'a message has an invalid length')
    if (length > bytesMax)
      throw failure('limitExceeded', `a message may have ${bytesMax} bytes, not ${length}`)
    return await this.#take(length - 4)
  }

  async #take(count: number): Promise<Buffer> {
    this.signal.throwIfAborted()
    while (this.#input.length < count) {
      this.#arrived = Promise.withResolvers()
      this.#socket.resume()
      await raceAbort(this.#arrived.promise, this.signal)
    }
    const bytes = this.#input.take(count)
    // A paused socket would not notice that its client has left during a query.
    if (this.#input.length < BUFFER_BYTES) this.#socket.resume()
    return bytes
  }
}
