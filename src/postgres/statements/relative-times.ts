import { isSign, isWord, type Token } from '../../sql/parser/text/tokens.ts'
import type { BoundValue } from '../request.ts'

const RELATIVE_TIME = /(?<![a-z])(?:now|today|tomorrow|yesterday)(?![a-z])/i

/** Whether a literal or parameter may be a time such as 'now'. In PostgreSQL's analyzed tree, that is a constant like any other. */
export function mayHaveRelativeTime(tokens: readonly Token[], values: readonly BoundValue[]): boolean {
  // A literal may continue on the next line.
  const literals = tokens
    .map(({ kind, value }) => (kind === 'text' ? value.replace(/^e'|'$/gi, '') : ' '))
    .join('')
  const parameters = values.map(({ bytes }) => Buffer.from(bytes ?? []).toString('latin1'))
  // In an array, a backslash may precede any character.
  const isNamed = [literals, ...parameters].some(text => RELATIVE_TIME.test(text.replaceAll('\\', '')))
  return isNamed || hasEscapedLetters(tokens)
}

function hasEscapedLetters(tokens: readonly Token[]): boolean {
  const isUnicode = tokens.some((token, at) => isWord(token, 'u') && isSign(tokens[at + 1], '&'))
  const texts = tokens.flatMap(({ kind, value }) => (kind === 'text' ? value : []))
  const hasEscape = (text: string): boolean => /\\\w/.test(text.replaceAll('\\\\', ''))
  return isUnicode || (texts.some(text => /^e'/i.test(text)) && texts.some(hasEscape))
}
