/** A `catch` may get any value, not only an Error. This file imports nothing, so the web page can use it too. */

/** The message of an Error, or any other value as text. */
export function messageOf(caught: unknown): string {
  return caught instanceof Error ? caught.message : String(caught)
}

/** The value itself if it is an Error, and otherwise an Error with its text. */
export function asError(caught: unknown): Error {
  return caught instanceof Error ? caught : new Error(String(caught))
}
