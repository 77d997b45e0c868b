import { ShoalError } from '../errors.ts'

/** The error for a file that does not have the expected format. */
export function badContent(path: string, reason: string, cause?: unknown): ShoalError<'BAD_CONTENT'> {
  const options = cause === undefined ? {} : { cause }
  return new ShoalError('BAD_CONTENT', { path, reason }, `${path}: ${reason}`, options)
}

/** The error for a file that is not damaged, but that the reader's options would misread. A stream does not set it aside. */
export function optionNeeded(path: string, reason: string): ShoalError<'BAD_CONTENT'> {
  return new ShoalError('BAD_CONTENT', { path, reason, needsOption: true }, `${path}: ${reason}`)
}
