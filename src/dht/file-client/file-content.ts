import { ShoalError } from '../../base/errors.ts'

type Piece = string | Uint8Array

/** The content of a file, whole or in chunks. Strings are stored as UTF-8. */
export type FileContent = Piece | AsyncIterable<Piece> | Iterable<Piece>

/** @throws VALUE_REFUSED at the first piece that is neither text nor bytes */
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
  for await (const piece of content) yield bytesOf(path, piece)
}

function bytesOf(path: string, piece: unknown): Uint8Array {
  if (piece instanceof Uint8Array) return piece
  if (typeof piece === 'string') return Buffer.from(piece)
  throw refused(path, piece)
}

function refused(path: string, value: unknown): ShoalError<'VALUE_REFUSED'> {
  const what = value === null ? 'null' : typeof value
  const reason = 'the content of a file is text or bytes, or a stream of these'
  return new ShoalError('VALUE_REFUSED', { value: what, reason }, `${path}: ${reason}, not ${what}`)
}
