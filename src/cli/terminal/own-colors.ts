import { printable } from '../../base/printable.ts'

/** A command's own colour codes begin with random parameters, so that no name can pass for one. */
const MARK = `${Math.floor(Math.random() * 9e3) + 1e3};${Math.floor(Math.random() * 9e3) + 1e3};`
const CONTROL = new RegExp(`\\x1b\\[${MARK}\\d+m|\\p{Cc}`, 'gu')
/** Most texts have no control character, and this test costs far less than a replacement that finds none. */
const NOT_PRINTABLE = /[^ -~\xa0-\uffff]/
const NOT_PRINTABLE_LINES = /[^\t\n -~\xa0-\uffff]/

/** Declares the colour codes in a text to be the command's own. */
export function withOwnColors(text: string): string {
  // oxlint-disable-next-line no-control-regex -- A colour code begins with the escape character.
  return text.replace(/(?<=\x1b\[)(?=\d+m)/gu, MARK)
}

/** Escapes all control characters but the command's own colours, which stay marked. */
export function asOneLine(text: string): string {
  if (!NOT_PRINTABLE.test(text)) return text
  return text.replace(CONTROL, found => (found.length > 1 ? found : printable(found)))
}

/** The last step before writing: escapes all control characters but line breaks, tabs and the command's own colours. */
export function forTerminal(text: string): string {
  if (!NOT_PRINTABLE_LINES.test(text)) return text
  return text.replace(CONTROL, found =>
    found.length > 1 || found === '\n' || found === '\t' ? found.replace(MARK, '') : printable(found),
  )
}
