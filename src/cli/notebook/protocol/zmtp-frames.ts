import { ShoalError } from '../../../base/errors.ts'
import { NOTEBOOK } from '../config.ts'

/** Framing of ZMTP 3.0, ZeroMQ's wire protocol (rfc.zeromq.org/spec/23), with the NULL mechanism. */

/** The parts of one message. */
export type Frames = readonly Uint8Array[]

export type Received = { type: 'message'; frames: Frames } | { type: 'command'; name: string; body: Buffer }

const MORE = 1
const LONG = 2
const COMMAND = 4
const GREETING_BYTES = 64
/** Jupyter's messages have seven frames, and one for each attached buffer. */
const FRAMES_MAX = 1_024

export function greeting(): Buffer {
  const bytes = Buffer.alloc(GREETING_BYTES)
  bytes[0] = 0xff
  bytes[9] = 0x7f
  bytes[10] = 3
  bytes.write('NULL', 12, 'latin1')
  return bytes
}

export function encodeMessage(frames: Frames): Buffer {
  return Buffer.concat(frames.flatMap((body, i) => framed(i < frames.length - 1 ? MORE : 0, body)))
}

export function encodeCommand(name: string, body: Uint8Array): Buffer {
  return Buffer.concat(framed(COMMAND, Buffer.concat([shortText(name), body])))
}

/** The command that ends the handshake. */
export function ready(socketType: string): Buffer {
  const length = Buffer.of(0, 0, 0, socketType.length)
  return encodeCommand('READY', Buffer.concat([shortText('Socket-Type'), length, Buffer.from(socketType)]))
}

/** The Identity property of a READY command, or ''. @throws if the properties are truncated */
export function identityIn(properties: Buffer): string {
  for (let at = 0; at < properties.length;) {
    const nameEnd = at + 1 + properties.readUInt8(at)
    const name = properties.toString('latin1', at + 1, nameEnd)
    at = nameEnd + 4 + properties.readUInt32BE(nameEnd)
    if (name.toLowerCase() === 'identity') return properties.toString('latin1', nameEnd + 4, at)
  }
  return ''
}

function shortText(text: string): Buffer {
  return Buffer.concat([Buffer.of(text.length), Buffer.from(text, 'latin1')])
}

function framed(flags: number, body: Uint8Array): Uint8Array[] {
  if (body.length < 256) return [Buffer.of(flags, body.length), body]
  const head = Buffer.alloc(9)
  head[0] = flags | LONG
  head.writeBigUInt64BE(BigInt(body.length), 1)
  return [head, body]
}

/** Incremental parser for one connection. Chunks may end anywhere. */
export class ZmtpReader {
  readonly #parser: Generator<number, never, Buffer>
  #wantedBytes: number
  #chunks: Buffer[] = []
  #heldBytes = 0

  constructor(onReceived: (received: Received) => void) {
    this.#parser = parse(onReceived)
    this.#wantedBytes = this.#parser.next().value
  }

  /** @throws BAD_MESSAGE, TOO_LARGE; the connection must then be closed */
  push(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#heldBytes += chunk.length
    if (this.#heldBytes < this.#wantedBytes) return
    let rest = Buffer.concat(this.#chunks)
    while (rest.length >= this.#wantedBytes) {
      const taken = rest.subarray(0, this.#wantedBytes)
      rest = rest.subarray(this.#wantedBytes)
      this.#wantedBytes = this.#parser.next(taken).value
    }
    this.#chunks = [rest]
    this.#heldBytes = rest.length
  }
}

/** Yields how many bytes it needs next, and is given them. */
function* parse(onReceived: (received: Received) => void): Generator<number, never, Buffer> {
  const hello = yield GREETING_BYTES
  if (hello[0] !== 0xff || hello.readUInt8(10) < 3 || hello.toString('latin1', 12, 17) !== 'NULL\0')
    throw new ShoalError('BAD_MESSAGE', { type: 'greeting', reason: 'it is not ZMTP 3 without encryption' })
  const limitBytes = NOTEBOOK.requestBytesMax
  let frames: Buffer[] = []
  let bytes = 0
  for (;;) {
    const flags = (yield 1).readUInt8()
    const length = (flags & LONG) === 0 ? (yield 1).readUInt8() : Number((yield 8).readBigUInt64BE())
    bytes += length
    if (bytes > limitBytes || frames.length === FRAMES_MAX)
      throw new ShoalError('TOO_LARGE', { what: 'a message to the kernel', bytes, limitBytes })
    const body = yield length
    frames.push(body)
    if ((flags & MORE) !== 0) continue
    onReceived((flags & COMMAND) === 0 ? { type: 'message', frames } : commandOf(body))
    frames = []
    bytes = 0
  }
}

function commandOf(frame: Buffer): Received {
  const nameEnd = 1 + frame.readUInt8()
  return { type: 'command', name: frame.toString('latin1', 1, nameEnd), body: frame.subarray(nameEnd) }
}
