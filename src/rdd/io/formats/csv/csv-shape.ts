/** Empty records, and the lines of a text. */

export function isEmpty(values: readonly string[]): boolean {
  return values.every(value => value === '' || value.trim() === '')
}

/** The offset after the first `lines` lines. */
export function offsetAfterLines(text: string, lines: number): number {
  const lineEnd = /\r\n|\n|\r/g
  for (let line = 0; line < lines; line++) if (!lineEnd.test(text)) return text.length
  return lineEnd.lastIndex
}

/** Counts the line breaks before a position. */
export function lineCount(text: string, position: number): number {
  return text.slice(0, position).match(/\r\n|\n|\r/g)?.length ?? 0
}
