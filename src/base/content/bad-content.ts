import { ShoalError } from '../errors.ts'

/** The error for a file that does not have the expected format. */
export function badContent(path: string, reason: string, cause?: unknown): ShoalError<'BAD_CONTENT'> {
  const options = cause === undefined ? {} : { cause }
  return new ShoalError('BAD_CONTENT', { path, reason }, `${path}: ${reason}`, options)
}
