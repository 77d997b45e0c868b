/** Bytes that have arrived in chunks. They are copied only when a reader needs more than the first chunk. */
export class ByteQueue {
  length = 0
  #chunks: Buffer[] = []

  push(chunk: Uint8Array): void {
    this.#chunks.push(asBuffer(chunk))
    this.length += chunk.length
  }

  /** At least the first `count` bytes, which must have arrived. */
  peek(count: number): Buffer {
    const [first] = this.#chunks
    if (first === undefined || first.length < count) this.#chunks = [Buffer.concat(this.#chunks)]
    return this.#chunks[0]!
  }

  take(count: number): Buffer {
    const first = this.peek(count)
    if (first.length === count) this.#chunks.shift()
    else this.#chunks[0] = first.subarray(count)
    this.length -= count
    return first.subarray(0, count)
  }
}

export function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}
