import { failure } from '../../../errors.ts'
import { refuse } from '../../refusal.ts'
import { constantValue } from '../../values/constants.ts'
import { constantOf, Value } from '../../values/value.ts'
import type { Call } from '../rule.ts'
import { inCase } from './strings.ts'

/** The patterns of LIKE and SIMILAR TO. */

export function like({ name }: Call, a: Value, pattern: Value): string {
  const operands = [a, pattern].map(each => (name.endsWith('*') ? inCase('lower', each) : each))
  // DuckDB has no escape character by default, and optimizes only patterns without one.
  const escape = pattern.facts.constant?.includes('\\') === false ? '' : String.raw` ESCAPE '\'`
  return `(${operands.join(name.startsWith('!') ? ' NOT LIKE ' : ' LIKE ')}${escape})`
}

/** A regular expression for the character after ESCAPE, in the syntax of JavaScript and RE2. */
function escapeOf(escape: Value): string {
  const text = constantOf(escape, 'an escape character')
  if (!/^.?$/su.test(text)) throw failure('invalidEscape', 'invalid escape string')
  return text === '' ? String.raw`[^\s\S]` : text.replace(/[$()*+.?[\\\]^{|}]/, String.raw`\$&`)
}

/** Rewrites a pattern of LIKE so that its escape character is the backslash. */
export function withBackslashes(_: Call, pattern: Value, escape: Value): Value {
  if (escape.facts.constant === '\\') return pattern
  const escaped = String.raw`${escapeOf(escape)}(.?)|(\\)`
  const { constant } = pattern.facts
  return constant === undefined
    ? new Value(
        String.raw`regexp_replace(${pattern}, ${constantValue('text', escaped)}, '\\\1\2', 'gs')`,
        'text',
      )
    : constantValue('text', constant.replaceAll(new RegExp(escaped, 'gsu'), String.raw`\$1$2`))
}

const SIMILAR: Readonly<Record<string, string>> = {
  '%': '.*',
  _: '.',
  '(': '(?:',
  '.': '\\.',
  '^': '\\^',
  $: '\\$',
}
const BRACKET = /\[\^?\]?(?:\\.|\[:\w+:\]|[^\\[\]])*\]/su

/** The regular expression for a pattern of SIMILAR TO. */
export function similarToRegex(call: Call, pattern: Value, escape = constantValue('text', '\\')): Value {
  const text = constantOf(withBackslashes(call, pattern, escape), 'a pattern of SIMILAR TO')
  const source = text.replaceAll(new RegExp(String.raw`\\.?|${BRACKET.source}|.`, 'gsu'), piece =>
    ['\\"', '\\', '['].includes(piece)
      ? refuse(`this use of ${piece} in SIMILAR TO`)
      : (SIMILAR[piece] ?? piece),
  )
  return constantValue('text', `^(?:${source})$`)
}
