import { ShoalError, type ErrorCode } from '../../base/errors.ts'

/** Appends a command-specific hint to errors with the given codes. */
export async function withAdvice<T>(
  work: Promise<T>,
  advice: Partial<Record<ErrorCode, string>>,
): Promise<T> {
  try {
    return await work
  } catch (error) {
    if (!isCoded(error)) throw error
    const hint = advice[error.code]
    if (hint === undefined) throw error
    throw new ShoalError(error.code, error.details, `${error.message}; ${hint}`, { cause: error })
  }
}

/** Hints for commands that write mesh files. */
export function writeAdvice({
  overwrite,
  parents,
}: {
  overwrite?: boolean
  parents?: boolean
}): Parameters<typeof withAdvice>[1] {
  return {
    ...(overwrite !== true && { ALREADY_EXISTS: 'replace it with --overwrite' }),
    ...(parents !== true && { NOT_FOUND: 'make missing directories with --parents' }),
  }
}

function isCoded(error: unknown): error is ShoalError {
  return error instanceof ShoalError
}
