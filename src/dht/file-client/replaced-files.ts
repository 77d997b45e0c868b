import { hasCode } from '../../base/index.ts'

/** An attempt fails only if the file is replaced between two of its requests. */
const TRIES_MAX = 16

/** Retries a read that looks a file up and then requests that version, if the file is replaced in between. */
export async function againIfReplaced<Result>(read: () => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries++) {
    try {
      return await read()
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND') || error.details.replaced !== true || tries === TRIES_MAX) throw error
    }
  }
}
