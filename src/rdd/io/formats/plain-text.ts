/**
 * Formats an element for a text file: `String(element)`.
 * @throws TypeError for an object that would become `[object Object]`
 */
export function lineText(element: unknown): string {
  const text = String(element)
  if (typeof element !== 'object' || !text.includes('[object ') || !hasNoText(element)) return text
  throw new TypeError(
    `saveAsTextFile(): an element is an object, whose text would be ${text.slice(0, 60)}: map it to a text, or use ` +
      `saveAsJsonLines() or saveAsObjectFile()`,
  )
}

/** Whether the value, or an element of it, has only the default `toString`. */
function hasNoText(value: unknown): boolean {
  if (Array.isArray(value)) return value.some(hasNoText)
  const text = String(value)
  return typeof value === 'object' && text === Object.prototype.toString.call(value)
}
