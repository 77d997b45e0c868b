/** The result of a synchronous call, or undefined if it throws. */
export function orUndefined<T>(call: () => T): T | undefined {
  try {
    return call()
  } catch {
    return undefined
  }
}

/** Whether a synchronous call returns without throwing. */
export function succeeds(call: () => void): boolean {
  try {
    call()
    return true
  } catch {
    return false
  }
}

/** Undefined if the text is not JSON. */
export function parseJson(text: string): unknown {
  return orUndefined(() => JSON.parse(text))
}
