import { badContent } from './bad-content.ts'
import { ShoalError } from '../errors.ts'

/** The bytes of a file were read, and they are damaged. This is the only error that `ignoreCorruptFiles` skips. */
export class CorruptFile extends ShoalError<'BAD_CONTENT'> {}

/** How V8, zlib and zstd report exhausted memory or stack. A valid file can cause these errors. */
const LACK_OF_MEMORY =
  /allocat(?:ion|e)|(?:out of|insufficient|too much) memory|Z_MEM_ERROR|string (?:length|longer)|TOO_LARGE|call stack/i

/** @param cause What the decoder threw. If it lacked memory, the file does not count as corrupt. */
export function corruptFile(path: string, reason: string, cause?: unknown): ShoalError<'BAD_CONTENT'> {
  if (
    cause instanceof Error &&
    LACK_OF_MEMORY.test(`${'code' in cause && String(cause.code)} ${cause.message}`)
  )
    return badContent(path, reason, cause)
  const options = cause === undefined ? {} : { cause }
  return new CorruptFile('BAD_CONTENT', { path, reason }, `${path}: ${reason}`, options)
}
