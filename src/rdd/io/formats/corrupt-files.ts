import { badContent } from '../../../base/content/bad-content.ts'
import { CorruptFile } from '../../../base/content/corrupt-file.ts'
import { COMPRESSION_MAGIC_BYTES, detectCompression } from '../../../base/content/compression-formats.ts'
import { decompressStream } from '../../../base/content/decompress-stream.ts'
import type { FileInput } from './file-input.ts'

/** How readers deal with corrupt files: they fail, or with `ignoreCorruptFiles` they report the file and go on. */

const NEWLINE = 0x0a

/** Returns if the error is damage that the source ignores. @throws all other errors */
export function skipCorrupt({ path, drops }: FileInput, error: unknown): void {
  if (!(error instanceof CorruptFile)) throw error
  const { reason } = error.details
  if (drops?.ignoresCorruptFiles !== true)
    throw badContent(path, `${reason}; { ignoreCorruptFiles: true } skips such files`, error.cause)
  drops.skipCorrupt(reason)
}

/** Yields the output of `read` up to the first corruption. @param checkCancelled Throws when the task should stop. */
export async function* untilCorrupt<T>(
  input: FileInput,
  read: (input: FileInput) => AsyncIterable<T>,
  checkCancelled: () => void,
): AsyncGenerator<T, void, undefined> {
  try {
    const damage =
      input.drops?.ignoresCorruptFiles === true ? await damageOf(input, checkCancelled) : undefined
    if (damage === undefined) return yield* read(input)
    skipCorrupt(input, damage)
    if (!isTruncation(damage)) return
    const bytes = (): ReturnType<FileInput['bytes']> =>
      decompressStream(input.path, input.bytes(0, input.sizeBytes), { isTruncated: true })
    yield* read({ ...input, bytes, isTruncated: true })
  } catch (error) {
    skipCorrupt(input, error)
  }
}

/**
 * Decompresses a file once, only to verify it. A flipped bit may not be detected before the trailing checksum, and
 * until then the decoder emits wrong text.
 */
export async function damageOf(
  input: FileInput,
  checkCancelled: () => void = () => {},
): Promise<CorruptFile | undefined> {
  const { path, start, end, sizeBytes } = input
  if (
    start > 0 ||
    end < sizeBytes ||
    detectCompression(await input.gather(0, COMPRESSION_MAGIC_BYTES)) === undefined
  )
    return undefined
  try {
    for await (const _ of decompressStream(path, input.bytes(0, sizeBytes))) checkCancelled()
    return undefined
  } catch (error) {
    if (error instanceof CorruptFile) return error
    throw error
  }
}

/** The text before a truncation is usable. Other damage may have garbled any part of it. */
export function isTruncation({ cause }: CorruptFile): boolean {
  return cause instanceof Error && /unexpected end of file|ends within a frame/.test(cause.message)
}

/** The text of a truncated file, without its incomplete last line. */
export async function* wholeLines(
  text: AsyncIterable<Uint8Array>,
  input: FileInput,
): AsyncGenerator<Uint8Array, void, undefined> {
  let held: Uint8Array[] = []
  let heldBytes = 0
  for await (const chunk of text) {
    const end = chunk.lastIndexOf(NEWLINE) + 1
    if (end > 0) {
      yield Buffer.concat([...held, chunk.subarray(0, end)])
      held = []
      heldBytes = 0
    }
    held.push(chunk.subarray(end))
    heldBytes += chunk.length - end
    input.hold(heldBytes)
  }
}
