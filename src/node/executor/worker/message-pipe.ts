import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { asError } from '../../../base/caught-value.ts'
import { pack, ShoalError, unpack, writeAndFree } from '../../../base/index.ts'
import type { FirstMessage, FromWorker, ToWorker } from './worker-protocol.ts'

type Message = FirstMessage | ToWorker | FromWorker
/** Called on a malformed frame, or with the message for which `onMessage` has thrown. Reading then stops. */
type OnBroken<Received> = (error: Error, unhandled: Received | undefined) => void

const PREFIX_BYTES = 4
/** Heads exclude plans, rows and chunks, so a larger length indicates corruption. */
const HEAD_BYTES_MAX = 64 * 2 ** 20
/** Bodies up to this are copied into one write with their head; larger ones are written as they are. */
const COPIED_BYTES_MAX = 16 * 2 ** 10

/**
 * Frames the messages between a peer's `ProcessLink` and a worker's `processPort`: head length, head, bodies. Large
 * byte arrays are sent as bodies to avoid copies, and the head lists their sizes. A malformed frame ends all reading.
 */
export class MessagePipe<Sent extends Message, Received extends Message> {
  readonly #pipe: Duplex
  readonly #onMessage: (message: Received) => void
  readonly #onBroken: OnBroken<Received>
  /** The part of the frame that is being read. */
  #part: 'prefix' | 'head' | 'bodies' = 'prefix'
  #needed = PREFIX_BYTES
  /** The reassembly buffer for a part that spans chunks. */
  #pieces: Buffer | undefined
  #have = 0
  #head: { message: Received; sizes: readonly number[] } | undefined
  #handling: Received | undefined

  constructor(
    pipe: Duplex,
    events: { onMessage: (message: Received) => void; onBroken: OnBroken<Received> },
  ) {
    this.#pipe = pipe
    this.#onMessage = events.onMessage
    this.#onBroken = events.onBroken
    pipe.on('data', this.#onData)
  }

  /** Coalesces the messages of one tick into one write, which wakes the reader once. */
  sendWithNext(message: Sent): void {
    if (this.#pipe.writableCorked === 0) {
      this.#pipe.cork()
      process.nextTick(() => this.#pipe.uncork())
    }
    this.send(message)
  }

  send(message: Sent): void {
    const bodies = bodiesOf(message)
    const head = pack([bodies.map(({ byteLength }) => byteLength), withBodies(message, [])])
    const bodyBytes = bodies.reduce((sum, { byteLength }) => sum + byteLength, 0)
    const isCopied = bodyBytes <= COPIED_BYTES_MAX
    const frame = Buffer.allocUnsafe(PREFIX_BYTES + head.byteLength + (isCopied ? bodyBytes : 0))
    frame.writeUInt32LE(head.byteLength)
    frame.set(head, PREFIX_BYTES)
    if (isCopied) {
      let at = PREFIX_BYTES + head.byteLength
      for (const body of bodies) {
        frame.set(body, at)
        at += body.byteLength
      }
      this.#pipe.write(frame)
      return
    }
    this.#pipe.cork()
    this.#pipe.write(frame)
    for (const body of bodies) writeAndFree(this.#pipe, body)
    this.#pipe.uncork()
  }

  /**
   * For a socket with the option `onread`, which has no `data` events. No message refers to the chunk, so it can be
   * reused. Not to be called after `onBroken`.
   */
  readFrom(chunk: Buffer): void {
    this.#read(chunk, true)
  }

  readonly #onData = (chunk: Buffer): void => {
    const isCopied = this.#pieces !== undefined && this.#have + chunk.length <= this.#needed
    this.#read(chunk, false)
    // A socket's chunk has no other owner. Left to the garbage collector, it would trigger full collections.
    if (isCopied && this.#pipe instanceof Socket) freeIfWhole(chunk)
  }

  #read(chunk: Buffer, isReused: boolean): void {
    try {
      for (let at = 0; at < chunk.length || this.#needed === 0;) at += this.#take(chunk, at, isReused)
    } catch (error) {
      this.#pipe.off('data', this.#onData)
      this.#onBroken(asError(error), this.#handling)
    }
  }

  /** @returns how many bytes of the chunk it has used */
  #take(chunk: Buffer, at: number, isReused: boolean): number {
    const bytes = Math.min(chunk.length - at, this.#needed - this.#have)
    // Byte arrays in a head are views of it.
    const mustCopy = isReused && this.#part === 'head'
    if (this.#pieces === undefined && bytes === this.#needed && !mustCopy) {
      this.#onPart(chunk.subarray(at, at + bytes), false)
      return bytes
    }
    this.#pieces ??= Buffer.allocUnsafeSlow(this.#needed)
    chunk.copy(this.#pieces, this.#have, at, at + bytes)
    this.#have += bytes
    if (this.#have === this.#needed) {
      const whole = this.#pieces
      this.#pieces = undefined
      this.#have = 0
      this.#onPart(whole, true)
    }
    return bytes
  }

  /** @param isOwn The buffer holds nothing else. */
  #onPart(bytes: Buffer, isOwn: boolean): void {
    if (this.#part === 'prefix') {
      const headBytes = bytes.readUInt32LE()
      if (headBytes === 0 || headBytes > HEAD_BYTES_MAX) throw noMessage(`a head of ${headBytes} bytes`)
      this.#expect('head', headBytes)
      return
    }
    if (this.#part === 'head') {
      this.#head = headOf<Received>(bytes)
      const bodyBytes = this.#head.sizes.reduce((sum, size) => sum + size, 0)
      if (this.#head.sizes.length > 0) {
        this.#expect('bodies', bodyBytes)
        return
      }
    }
    const { message, sizes } = this.#head!
    this.#head = undefined
    this.#expect('prefix', PREFIX_BYTES)
    this.#handling = sizes.length === 0 ? message : withBodies(message, cut(bytes, sizes, isOwn))
    this.#onMessage(this.#handling)
    this.#handling = undefined
  }

  #expect(part: 'prefix' | 'head' | 'bodies', bytes: number): void {
    this.#part = part
    this.#needed = bytes
  }
}

/** Frees the buffer at once, unless it holds other bytes too. */
export function freeIfWhole({ buffer, byteLength }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === byteLength) buffer.transfer(0)
}

function noMessage(reason: string): ShoalError<'BAD_MESSAGE'> {
  return new ShoalError('BAD_MESSAGE', { type: 'of a worker', reason })
}

function headOf<Received extends Message>(bytes: Buffer): { message: Received; sizes: readonly number[] } {
  const head = unpack(bytes)
  const [sizes, message] = Array.isArray(head) ? (head as [unknown, unknown]) : []
  if (!Array.isArray(sizes) || typeof message !== 'object' || message === null || !('type' in message))
    throw noMessage('a head without a message')
  return { message: message as Received, sizes: sizes as number[] }
}

/** Splits the bodies. A shared buffer is copied first, so that a long-lived body does not pin it. */
function cut(bytes: Buffer, sizes: readonly number[], isOwn: boolean): Uint8Array[] {
  const own = isOwn ? bytes : new Uint8Array(bytes)
  let at = 0
  return sizes.map(size => own.subarray(at, (at += size)))
}

function bodiesOf(message: Message): readonly Uint8Array[] {
  switch (message.type) {
    case 'run':
      return message.plan === undefined ? [] : [message.plan]
    case 'broadcast':
    case 'chunk':
    case 'output':
    case 'file-piece':
    case 'updates':
      return [message.bytes]
    case 'ended':
      return 'bytes' in message.outcome ? [message.outcome.bytes] : []
    case 'cache':
      return 'chunks' in message.content ? message.content.chunks : []
    default:
      return []
  }
}

/** The message with these bodies in place of its own. */
function withBodies<Any extends Message>(message: Any, bodies: readonly Uint8Array[]): Any {
  const [bytes] = bodies
  switch (message.type) {
    case 'run':
      return { ...message, plan: bytes }
    case 'broadcast':
    case 'chunk':
    case 'output':
    case 'file-piece':
    case 'updates':
      return { ...message, bytes }
    case 'ended':
      return 'bytes' in message.outcome ? { ...message, outcome: { ...message.outcome, bytes } } : message
    case 'cache':
      return 'chunks' in message.content
        ? { ...message, content: { ...message.content, chunks: bodies } }
        : message
    default:
      return message
  }
}
