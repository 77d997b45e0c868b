import { ShoalError, type ErrorCode } from '../../base/errors.ts'

type Advice = Partial<Record<ErrorCode, string>>

/** Appends a command-specific hint to errors with the given codes. */
export async function withAdvice<T>(work: Promise<T>, advice: Advice): Promise<T> {
  try {
    return await work
  } catch (error) {
    throw advised(error, advice)
  }
}

/** As `withAdvice`, for work that yields its results. */
export async function* eachWithAdvice<T>(work: AsyncIterable<T>, advice: Advice): AsyncGenerator<T, void> {
  try {
    yield* work
  } catch (error) {
    throw advised(error, advice)
  }
}

function advised(error: unknown, advice: Advice): unknown {
  if (!isCoded(error)) return error
  const hint = advice[error.code]
  if (hint === undefined) return error
  return new ShoalError(error.code, error.details, `${error.message}; ${hint}`, { cause: error })
}

/** Hints for commands that write mesh files. */
export function writeAdvice({ overwrite, parents }: { overwrite?: boolean; parents?: boolean }): Advice {
  return {
    ...(overwrite !== true && { ALREADY_EXISTS: 'replace it with --overwrite' }),
    ...(parents !== true && { NOT_FOUND: 'make missing directories with --parents' }),
  }
}

function isCoded(error: unknown): error is ShoalError {
  return error instanceof ShoalError
}
