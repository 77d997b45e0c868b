/** Reads the wait that a service has asked for from the error of a call. */

/** How many errors that wrap each other are searched. */
const WRAPPERS_MAX = 8
/** The two obsolete forms of RFC 9110, section 5.6.7: `Sun Nov  6 08:49:37 1994`, and `Sunday, 06-Nov-94 08:49:37 GMT`. */
const ASCTIME = /^[a-z]{3} [a-z]{3} +\d\d? \d\d:\d\d:\d\d \d{4}$/i
const RFC_850 = /^[a-z]+, (\d\d)-([a-z]{3})-(\d\d) (\d\d:\d\d:\d\d) GMT$/i

/**
 * The wait, or 0. It is the error's `retryAfterMs`, or a header in its `headers`, as SDKs have them, in its
 * `responseHeaders`, as the package `ai` does, or in its `response.headers`, as HTTP clients do. Without any, the error
 * that it wraps is read: its `lastError`, as `ai` has it after its own retries, or its `cause`.
 */
export function retryAfterMs(thrown: unknown, epochMs: number): number {
  let error = thrown
  for (let depth = 0; depth < WRAPPERS_MAX && error !== undefined; depth++) {
    const given = fieldOf(error, 'retryAfterMs')
    if (typeof given === 'number') return given > 0 ? given : 0
    const places = [
      fieldOf(error, 'headers'),
      fieldOf(error, 'responseHeaders'),
      fieldOf(fieldOf(error, 'response'), 'headers'),
    ]
    const waitMs = places.map(headers => waitMsIn(headers, epochMs)).find(ms => ms > 0)
    if (waitMs !== undefined) return waitMs
    error = fieldOf(error, 'lastError') ?? fieldOf(error, 'cause')
  }
  return 0
}

/** Not above 0 if the headers ask for no wait. */
function waitMsIn(headers: unknown, epochMs: number): number {
  const exactMs = Number(headerOf(headers, 'retry-after-ms'))
  if (exactMs > 0) return exactMs
  const text = headerOf(headers, 'retry-after')
  const seconds = Number(text)
  return Number.isNaN(seconds) ? httpDateMs(text, epochMs) - epochMs : seconds * 1_000
}

function httpDateMs(text: string, epochMs: number): number {
  // This form names no zone, so `Date.parse` would take the local one.
  if (ASCTIME.test(text)) return Date.parse(`${text} GMT`)
  const [match, day, month, shortYear, time] = RFC_850.exec(text) ?? []
  if (match === undefined) return Date.parse(text)
  // The year is the last one with these digits that is at most 50 years ahead.
  const latest = new Date(epochMs).getUTCFullYear() + 50
  return Date.parse(`${day} ${month} ${latest - ((latest - Number(shortYear)) % 100)} ${time} GMT`)
}

/** Empty if the header is missing. */
function headerOf(headers: unknown, name: string): string {
  if (typeof headers !== 'object' || headers === null) return ''
  const value: unknown =
    'get' in headers && typeof headers.get === 'function'
      ? headers.get(name)
      : Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1]
  const first: unknown = Array.isArray(value) ? value[0] : value
  const text = typeof first === 'string' || typeof first === 'number' ? String(first).trim() : ''
  // The values of a repeated header are joined with commas, and a date has one of its own.
  return text.replace(/^([\d.]+|.*?(?:GMT|:\d\d \d{4})),.*/, '$1')
}

function fieldOf(holder: unknown, name: string): unknown {
  return typeof holder === 'object' && holder !== null ? Reflect.get(holder, name) : undefined
}
