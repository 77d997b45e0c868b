import { ShoalError } from '../errors.ts'

/** A file that is not what it is read as. */
export function badContent(path: string, reason: string, cause?: unknown): ShoalError<'BAD_CONTENT'> {
  const options = cause === undefined ? {} : { cause }
  return new ShoalError('BAD_CONTENT', { path, reason }, `${path}: ${reason}`, options)
}
