import { ShoalError } from '../errors.ts'

/** A body that is entirely in memory. A small one is sent in the same frame as its head. */
export class WholeBody implements AsyncIterable<Uint8Array> {
  readonly chunks: readonly Uint8Array[]
  readonly sizeBytes: number

  constructor(chunks: readonly Uint8Array[]) {
    this.chunks = chunks
    this.sizeBytes = chunks.reduce((sum, chunk) => sum + chunk.byteLength, 0)
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, undefined> {
    yield* this.chunks
  }
}

/** Wraps the chunks without copying them, so they must not change until the call has ended. */
export function bodyOf(...chunks: readonly Uint8Array[]): WholeBody {
  return new WholeBody(chunks)
}

/** Reads a whole body into memory. @throws TOO_LARGE above `limitBytes` */
export async function collect(body: AsyncIterable<Uint8Array>, limitBytes: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of body) {
    bytes += chunk.byteLength
    if (bytes > limitBytes) throw new ShoalError('TOO_LARGE', { what: 'request body', bytes, limitBytes })
    chunks.push(chunk)
  }
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
}
