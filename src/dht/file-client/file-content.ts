import { WholeBody } from '../../base/transport/body.ts'
import { ShoalError } from '../../base/errors.ts'

/** A chunk of text or bytes. */
type ContentChunk = string | Uint8Array

/** The content of a file, whole or in chunks. Strings are stored as UTF-8. */
export type FileContent = ContentChunk | AsyncIterable<ContentChunk> | Iterable<ContentChunk>

/** Content that can be opened again and gives the same bytes, so that its write can be repeated. */
export class RepeatableContent implements AsyncIterable<Uint8Array> {
  readonly #open: () => AsyncIterable<Uint8Array>
  readonly #onBytes: ((bytes: number) => void) | undefined
  #reportedBytes = 0

  /** @param onBytes Reports progress. Bytes that are read again do not count. */
  constructor(open: () => AsyncIterable<Uint8Array>, onBytes?: (bytes: number) => void) {
    this.#open = open
    this.#onBytes = onBytes
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void> {
    let bytes = 0
    for await (const chunk of this.#open()) {
      bytes += chunk.length
      if (bytes > this.#reportedBytes) this.#onBytes?.(bytes - this.#reportedBytes)
      this.#reportedBytes = Math.max(bytes, this.#reportedBytes)
      yield chunk
    }
  }
}

/** False for streams, which can be read only once. */
export function isRepeatable(content: FileContent): boolean {
  return (
    typeof content === 'string' ||
    [Uint8Array, Array, WholeBody, RepeatableContent].some(kind => content instanceof kind)
  )
}

/** @throws VALUE_REFUSED at the first chunk that is neither text nor bytes */
export async function* contentBytes(path: string, content: FileContent): AsyncGenerator<Uint8Array, void> {
  if (typeof content === 'string' || content instanceof Uint8Array) {
    yield bytesOf(path, content)
    return
  }
  const isSource =
    typeof content === 'object' &&
    content !== null &&
    (Symbol.asyncIterator in content || Symbol.iterator in content)
  if (!isSource) throw refused(path, content)
  for await (const chunk of content) yield bytesOf(path, chunk)
}

function bytesOf(path: string, chunk: unknown): Uint8Array {
  if (chunk instanceof Uint8Array) return chunk
  if (typeof chunk === 'string') return Buffer.from(chunk)
  throw refused(path, chunk)
}

function refused(path: string, value: unknown): ShoalError<'VALUE_REFUSED'> {
  const what = value === null ? 'null' : typeof value
  const reason = 'the content of a file is text or bytes, or a stream of these'
  return new ShoalError('VALUE_REFUSED', { value: what, reason }, `${path}: ${reason}, not ${what}`)
}
