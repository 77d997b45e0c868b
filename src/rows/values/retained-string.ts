/** V8 itself copies slices that are shorter than this. */
const SLICED_LENGTH_MIN = 13

/**
 * Copies a string. A V8 sliced string keeps its parent alive, so one slice per 64 KiB block would retain a whole file.
 * Call this once for any string that outlives its block.
 */
export function retainedString(text: string): string {
  return text.length < SLICED_LENGTH_MIN ? text : (' ' + text).slice(1)
}

export function retained(value: unknown): unknown {
  return typeof value === 'string' ? retainedString(value) : value
}
