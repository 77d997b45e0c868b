const CONTROL = /[^ -~\xa0-\uffff]/
const ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/**
 * Escapes control characters, so that text can neither break a line nor command a terminal. Those that
 * `JSON.stringify` leaves get an escape that JSON has too.
 */
export function printable(text: string): string {
  // This runs for each cell of a result, and a test costs half as much as a replacement that finds nothing.
  if (!CONTROL.test(text)) return text
  return text.replace(/\p{Cc}/gu, control => {
    const hex = control.charCodeAt(0).toString(16).padStart(2, '0')
    return ESCAPES[control] ?? (control < ' ' ? `\\x${hex}` : `\\u00${hex}`)
  })
}

/** The first `charsMax` characters of a longer text, and an ellipsis. A surrogate pair is kept or dropped whole. */
export function truncate(text: string, charsMax: number): string {
  return text.length <= charsMax ? text : `${text.slice(0, charsMax).replace(/[\ud800-\udbff]$/, '')}…`
}

/** Like `truncate`, but the ellipsis counts towards `charsMax`. */
export function truncateToFit(text: string, charsMax: number): string {
  return text.length <= charsMax ? text : truncate(text, Math.max(charsMax - 1, 0))
}
