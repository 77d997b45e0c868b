import { HEADER_BYTES } from './batch-format.ts'
import { wholeBatchBytes } from './row-decoder.ts'

/** Re-chunks a byte stream at batch boundaries, so that a reader needs memory only for its largest batch. */
export class BatchCutter {
  #waiting: Uint8Array[] = []
  #bytes = 0
  /** A lower bound on the size of the incomplete batch. */
  #neededBytes = 1

  /** @returns the batches that the chunk completes: a part of the chunk, or in a buffer that nothing else refers to */
  push(chunk: Uint8Array): Uint8Array | undefined {
    this.#waiting.push(chunk)
    this.#bytes += chunk.byteLength
    if (this.#bytes < this.#neededBytes) return undefined
    const all = this.#waiting.length === 1 ? chunk : this.#joined()
    const { whole, nextBytes } = wholeBatchBytes(all)
    // The first batch ends in this chunk, so the remainder is a suffix of it.
    const rest = whole === 0 ? all : chunk.subarray(chunk.byteLength - (all.byteLength - whole))
    this.#waiting = rest.byteLength === 0 ? [] : [rest]
    this.#bytes = rest.byteLength
    this.#neededBytes = Math.max(1, nextBytes)
    return whole > 0 ? all.subarray(0, whole) : undefined
  }

  /** Returns the remainder of a truncated stream, which will fail to decode. */
  end(): Uint8Array | undefined {
    return this.#bytes > 0 ? this.#joined() : undefined
  }

  /** Avoids `Buffer.concat`, which may allocate from Node's shared pool. */
  #joined(): Uint8Array {
    const all = Buffer.allocUnsafeSlow(this.#bytes)
    let at = 0
    for (const chunk of this.#waiting) {
      all.set(chunk, at)
      at += chunk.byteLength
    }
    return all
  }
}

export async function* wholeBatches(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const cutter = new BatchCutter()
  for await (const chunk of chunks) {
    const batches = cutter.push(chunk)
    if (batches !== undefined) yield batches
  }
  const rest = cutter.end()
  if (rest !== undefined) yield rest
}

/** Whether the sizes in the batch headers add up to exactly [start, end). */
export function areWholeBatches(view: DataView, start: number, end: number): boolean {
  let at = start
  while (end - at >= HEADER_BYTES) {
    const sizeBytes = view.getInt32(at + 4, true)
    if (sizeBytes < HEADER_BYTES) return false
    at += sizeBytes
  }
  return at === end
}
