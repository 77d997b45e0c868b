/**
 * The line of an element in a text file: `String(element)`.
 * @throws TypeError for an object that has no text of its own: `[object Object]` would be all that is left of it.
 */
export function lineText(element: unknown): string {
  const text = String(element)
  if (typeof element !== 'object' || !text.includes('[object ') || !hasNoText(element)) return text
  throw new TypeError(
    `saveAsTextFile(): an element is an object, whose text would be ${text.slice(0, 60)}: map it to a text, or use ` +
      `saveAsJsonLines() or saveAsObjectFile()`,
  )
}

/** Neither its class nor its prototype says how it is written. */
function hasNoText(value: unknown): boolean {
  if (Array.isArray(value)) return value.some(hasNoText)
  const text = String(value)
  return typeof value === 'object' && text === Object.prototype.toString.call(value)
}
