import { isUtf8 } from 'node:buffer'
import { failure } from '../errors.ts'
import { asBuffer } from './byte-queue.ts'

/** The building blocks of the protocol's messages. All integers are big-endian. */

/** A type byte, and a length that counts itself. */
export const HEADER_BYTES = 5

export function message(type: string, ...parts: Uint8Array[]): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(HEADER_BYTES, type), ...parts])
  bytes.writeInt32BE(bytes.length - 1, 1)
  return bytes
}

export function jsonMessage(type: string, value: unknown): Buffer {
  return message(type, Buffer.from(JSON.stringify(value)))
}

/** Splits whole messages that Shoal's own processes have written. */
export function* messagesIn(bytes: Buffer): Generator<{ type: string; body: Buffer }, void> {
  for (const reader = new BodyReader(bytes); !reader.isAtEnd;)
    yield { type: reader.letter(), body: reader.bytes(reader.int32() - 4) }
}

/** Signed or unsigned, as is `int32`. */
export function int16(value: number): Buffer {
  return Buffer.from([value >> 8, value])
}

export function int32(value: number): Buffer {
  return Buffer.from([value >> 24, value >> 16, value >> 8, value])
}

export function int64(value: bigint): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigInt64BE(value)
  return bytes
}

/** A NUL within the text would end it, and the rest would be read as further fields. */
export function cstring(text: string): Buffer {
  return Buffer.from(`${text.replaceAll('\0', '\\0')}\0`)
}

export function sized(value: Uint8Array | null): Buffer {
  return value === null ? int32(-1) : Buffer.concat([int32(value.length), value])
}

export function list<T>(items: readonly T[], encode: (item: T, index: number) => Uint8Array): Buffer {
  return Buffer.concat([int16(items.length), ...items.map(encode)])
}

export function utf8(bytes: Uint8Array): string {
  if (!isUtf8(bytes)) throw failure('invalidCharacter', 'invalid byte sequence for encoding "UTF8"')
  return asBuffer(bytes).toString()
}

/** Reads the body of a message. Each method fails with a protocol violation if the body is too short. */
export class BodyReader {
  readonly #body: Buffer
  #at = 0

  constructor(body: Uint8Array) {
    this.#body = asBuffer(body)
  }

  get isAtEnd(): boolean {
    return this.#at === this.#body.length
  }

  bytes(count: number): Buffer {
    return this.#body.subarray(this.#advance(count), this.#at)
  }

  rest(): Buffer {
    return this.bytes(this.#body.length - this.#at)
  }

  letter(): string {
    return String.fromCharCode(this.#body[this.#advance(1)]!)
  }

  int16(): number {
    return this.#body.readInt16BE(this.#advance(2))
  }

  uint16(): number {
    return this.int16() & 0xffff
  }

  int32(): number {
    return this.#body.readInt32BE(this.#advance(4))
  }

  int64(): bigint {
    return this.#body.readBigInt64BE(this.#advance(8))
  }

  cstring(): string {
    const text = utf8(this.bytes(this.#body.indexOf(0, this.#at) - this.#at))
    this.#at++
    return text
  }

  sized(): Buffer | null {
    const length = this.int32()
    return length === -1 ? null : this.bytes(length)
  }

  list<T>(read: (index: number) => T): T[] {
    return Array.from({ length: this.uint16() }, (_, index) => read(index))
  }

  end(): void {
    if (!this.isAtEnd) throw failure('protocolViolation', 'a message is longer than its content')
  }

  /** @returns the position before */
  #advance(count: number): number {
    if (count < 0 || this.#at + count > this.#body.length)
      throw failure('protocolViolation', 'a message is shorter than its content')
    this.#at += count
    return this.#at - count
  }
}
