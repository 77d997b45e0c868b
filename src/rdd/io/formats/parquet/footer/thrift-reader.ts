/** Types of Thrift's compact protocol. */
export const TYPE = {
  true: 1,
  false: 2,
  byte: 3,
  i16: 4,
  i32: 5,
  i64: 6,
  double: 7,
  binary: 8,
  list: 9,
  set: 10,
  struct: 12,
} as const

/**
 * A cursor over Thrift's compact protocol, the encoding of Parquet footers. It exposes the offset of each value, so a
 * footer can be spliced without re-encoding. Its methods throw RangeError for malformed input.
 */
export class ThriftReader {
  at = 0
  readonly #bytes: Buffer

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  /** Calls `visit` at the value of each field, and skips the values that it does not consume. */
  struct(visit: (field: number, type: number) => void = () => {}): void {
    for (let field = 0, head = this.#byte(); head !== 0; head = this.#byte()) {
      field = head >> 4 === 0 ? this.integer() : field + (head >> 4)
      const { at } = this
      visit(field, head & 15)
      if (this.at === at) this.#skip(head & 15)
    }
  }

  /** Consumes a struct, and returns what `read` makes of one of its fields. */
  field<T>(id: number, read: () => T): T | undefined {
    let value: T | undefined
    this.struct(field => {
      if (field === id) value = read()
    })
    return value
  }

  list<T>(item: (type: number) => T): T[] {
    const head = this.#byte()
    const length = head >> 4 === 15 ? this.unsigned() : head >> 4
    if (length > this.#bytes.length) throw new RangeError('a list is longer than its bytes')
    const items: T[] = []
    while (items.length < length) items.push(item(head & 15))
    return items
  }

  integer(): number {
    const zigzag = this.unsigned()
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2
  }

  unsigned(): number {
    for (let value = 0, weight = 1; ; weight *= 128) {
      const byte = this.#byte()
      value += (byte & 127) * weight
      if (byte < 128) return value
    }
  }

  /** Consumes an integer and overwrites it with a zero of the same encoded length. */
  clearInteger(): void {
    const start = this.at
    this.unsigned()
    this.#bytes.fill(128, start, this.at - 1)[this.at - 1] = 0
  }

  binary(): Buffer {
    const length = this.unsigned()
    this.at += length
    return this.#bytes.subarray(this.at - length, this.at)
  }

  #skip(type: number): void {
    switch (type) {
      case TYPE.true:
      case TYPE.false:
        return
      case TYPE.byte:
      case TYPE.double:
        this.at += type === TYPE.byte ? 1 : 8
        return
      case TYPE.i16:
      case TYPE.i32:
      case TYPE.i64:
        return void this.unsigned()
      case TYPE.binary:
        return this.#skipBinary()
      case TYPE.list:
      case TYPE.set:
        // In a list, a boolean has a byte of its own.
        return void this.list(item => this.#skip(Math.max(item, TYPE.byte)))
      case TYPE.struct:
        return this.struct()
      default:
        throw new RangeError(`a value has the unknown type ${type}`)
    }
  }

  #skipBinary(): void {
    const length = this.unsigned()
    this.at += length
  }

  #byte(): number {
    const byte = this.#bytes[this.at++]
    if (byte === undefined) throw new RangeError('it ends within a value')
    return byte
  }
}

export function isInteger(type: number): boolean {
  return type === TYPE.i16 || type === TYPE.i32 || type === TYPE.i64
}

export function integerBytes(count: number): Uint8Array {
  return Uint8Array.from(unsignedBytes(2 * count))
}

export function structListHead(length: number): Uint8Array {
  return Uint8Array.of(0xf0 | TYPE.struct, ...unsignedBytes(length))
}

function unsignedBytes(value: number): number[] {
  return value < 128 ? [value] : [128 + (value % 128), ...unsignedBytes(Math.floor(value / 128))]
}
