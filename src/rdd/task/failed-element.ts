import { inspect } from 'node:util'

/** So much of an element is shown: enough to find it by. */
const SHOWN_CHARS_MAX = 80

/** With which element a function failed, by what it threw. Thrown values that are no objects are not traced. */
const elements = new WeakMap<object, { element: unknown }>()

/** The one who knows first is right: an error passes through the loops of later operators, too. */
export function failedWith(error: unknown, element: unknown): void {
  if (typeof error === 'object' && error !== null && !elements.has(error)) elements.set(error, { element })
}

/** In a box: the element may be undefined itself. */
export function failedElement(error: unknown): { element: unknown } | undefined {
  return typeof error === 'object' && error !== null ? elements.get(error) : undefined
}

export function shortly(element: unknown): string {
  let text: string
  try {
    text = inspect(element, {
      depth: 2,
      breakLength: Infinity,
      maxArrayLength: 10,
      maxStringLength: SHOWN_CHARS_MAX,
    })
  } catch {
    // A class of the user may describe itself, and fail at that.
    text = typeof element
  }
  return text.length <= SHOWN_CHARS_MAX ? text : `${text.slice(0, SHOWN_CHARS_MAX)}…`
}
