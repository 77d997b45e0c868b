/** V8 itself copies slices that are shorter than this. */
const SLICED_LENGTH_MIN = 13

/**
 * Copies a string into memory of its own. A slice keeps the text alive that it was cut from: one slice kept of each
 * block of 64 KiB would retain a whole file. Whatever outlives its block goes through here once.
 */
export function retainedString(text: string): string {
  return text.length < SLICED_LENGTH_MIN ? text : (' ' + text).slice(1)
}

export function retained(value: unknown): unknown {
  return typeof value === 'string' ? retainedString(value) : value
}
