import { hasCode } from '../../base/index.ts'

/** A try fails only if the file is replaced in the moment between two of its requests. */
const TRIES_MAX = 16

/** Repeats a read that looks a file up and then asks for that version, when another file has taken the path in between. */
export async function againIfReplaced<Result>(read: () => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries++) {
    try {
      return await read()
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND') || error.details.replaced !== true || tries === TRIES_MAX) throw error
    }
  }
}
