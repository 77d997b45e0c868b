import type { WireError } from '../base/index.ts'
import { truncate } from '../base/printable.ts'
import { EXECUTOR } from './config.ts'

/** Deepest chain of causes that is reported. */
const CAUSES_MAX = 8

/** Truncates an error's strings, lists and causes, to bound its size whatever user code or a query has thrown. */
export function shortened(error: WireError, causes = CAUSES_MAX): WireError {
  const { code, message, details, cause } = error
  const short: WireError = {
    code,
    message: shortenedText(message),
    details: Object.fromEntries(Object.entries(details).map(([name, value]) => [name, cutValue(value)])),
  }
  if (cause !== undefined && causes > 0) short.cause = shortened(cause, causes - 1)
  return short
}

function cutValue(value: unknown): unknown {
  if (typeof value === 'string') return shortenedText(value)
  if (!Array.isArray(value)) return value
  const { errorItemsMax, errorItemCharsMax } = EXECUTOR
  return value
    .slice(0, errorItemsMax)
    .map((item: unknown) => (typeof item === 'string' ? shortenedText(item, errorItemCharsMax) : item))
}

export function shortenedText(text: string, charsMax: number = EXECUTOR.errorCharsMax): string {
  if (text.length <= charsMax) return text
  return `${truncate(text, charsMax)} (${text.length - charsMax} more characters)`
}
