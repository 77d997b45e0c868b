import { inspect } from 'node:util'
import { truncate } from '../../base/printable.ts'

/** Elements in error messages are truncated to this length. */
const SHOWN_CHARS_MAX = 80

/** Maps an error to the element that caused it. Thrown primitives are not tracked. */
const elements = new WeakMap<object, { element: unknown }>()

/** The first call wins, because the error also passes through the loops of later operators. */
export function failedWith(error: unknown, element: unknown): void {
  if (typeof error === 'object' && error !== null && !elements.has(error)) elements.set(error, { element })
}

/** The result is wrapped, because the element itself may be undefined. */
export function failedElement(error: unknown): { element: unknown } | undefined {
  return typeof error === 'object' && error !== null ? elements.get(error) : undefined
}

export function abbreviate(element: unknown): string {
  let text: string
  try {
    text = inspect(element, {
      depth: 2,
      breakLength: Infinity,
      maxArrayLength: 10,
      maxStringLength: SHOWN_CHARS_MAX,
    })
  } catch {
    // A custom inspect method may throw.
    text = typeof element
  }
  return truncate(text, SHOWN_CHARS_MAX)
}
