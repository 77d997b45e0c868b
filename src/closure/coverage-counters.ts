import { tokenizer, tokTypes, type Token } from 'acorn'
import { orUndefined } from '../base/fallbacks.ts'
import { setBounded } from '../base/maps.ts'
import { closureLimits } from './config.ts'

const PREFIX = 'cov_'
/** The tokens after the name: those of a statement or function, and of a branch. A number stands as 0. */
const COUNTERS = ['( ) . s [ 0 ] ++', '( ) . f [ 0 ] ++', '( ) . b [ 0 ] [ 0 ] ++'].map(each =>
  each.split(' '),
)

const known = new Map<string, string>()

/**
 * Blanks out the counters that Istanbul inserts for coverage, such as `cov_1x9().s[3]++`. They would count in a copy, and
 * hide from every analysis what the user wrote. All else keeps its line and column.
 * @param text A module, a function, a class or a method.
 */
export function withoutCounters(text: string): string {
  if (!text.includes(PREFIX)) return text
  const result = known.get(text) ?? blankCounters(text)
  setBounded(known, text, result, closureLimits.parsedTextsMax)
  return result
}

function blankCounters(text: string): string {
  const tokens = orUndefined(() => [...tokenizer(text, { ecmaVersion: 'latest' })]) ?? []
  const wordOf = (token: Token | undefined): string | undefined =>
    token?.type === tokTypes.num ? '0' : token && text.slice(token.start, token.end)
  let [result, from] = ['', 0]
  for (const [at, { type, start }] of tokens.entries()) {
    if (type !== tokTypes.name || !text.startsWith(PREFIX, start)) continue
    const counter = COUNTERS.find(words => words.every((word, i) => wordOf(tokens[at + 1 + i]) === word))
    // A counter is a statement of a block, or precedes an expression: `(counter, value)`.
    const last = counter && tokens[at + 1 + counter.length]
    if (last === undefined || (last.type !== tokTypes.semi && last.type !== tokTypes.comma)) continue
    result += text.slice(from, start) + text.slice(start, last.end).replaceAll(/[^\n\r]/g, ' ')
    from = last.end
  }
  return result + text.slice(from)
}
