import { argumentsAt, isSign, isWord, type Token } from '../text/tokens.ts'
import type { ExpressionOf } from '../tree.ts'
import { innermostTypeId, typeText } from './type-text.ts'

/** The types whose parameters the parser fills in or drops, from their ids in its tree to their names. */
const WITH_PARAMETERS = new Map([
  ...['DECIMAL', 'VARCHAR', 'BIT'].map(id => [id, id] as const),
  ...['', '_S', '_MS', '_NS'].map(unit => [`TIMESTAMP${unit}`, 'TIMESTAMP'] as const),
])

/**
 * The type of a cast with the parameters that the user wrote, for the name of a column. The parser's tree has lost them: it
 * has `DECIMAL(18, 3)` for `DECIMAL`, and `VARCHAR` for `VARCHAR(5)`.
 * @param castAt The index of the cast among the query's tokens.
 */
export function writtenType(cast: ExpressionOf<'CAST'>, tokens: readonly Token[], castAt: number): string {
  const text = typeText(cast.cast_type, true)
  const name = WITH_PARAMETERS.get(innermostTypeId(cast.cast_type))
  if (name === undefined) return text
  const parameters = parametersAt(tokens, typeStart(tokens, castAt))
  // The unit of `TIMESTAMP_MS` is part of its name.
  if (parameters === '' && name === 'TIMESTAMP') return text
  // The brackets of a list type stay.
  return text.replace(/^[^[]*/, parameters === '' ? name : `${name}(${parameters})`)
}

/** The index of `T` in `CAST(x AS T)`, `x::T` or `T 'text'`. */
function typeStart(tokens: readonly Token[], castAt: number): number {
  let start = castAt
  if (isWord(tokens[castAt], 'cast', 'try_cast')) {
    const { close } = argumentsAt(tokens, castAt + 1)
    start = tokens.slice(0, close).findLastIndex(each => isWord(each, 'as')) + 1
  }
  while (isSign(tokens[start], ':')) start++
  return start
}

/** `10, 2` for `DECIMAL(10, 2)`. As in standard SQL, `CHAR` and `BIT` have a length of 1 by default. */
function parametersAt(tokens: readonly Token[], start: number): string {
  const next = tokens[start + 1]
  const given = isSign(next, '(') ? argumentsAt(tokens, start + 1).items.flat() : []
  const hasFixedLength = isWord(tokens[start], 'char', 'character', 'bit') && !isWord(next, 'varying')
  return given.map(({ value }) => value).join(', ') || (hasFixedLength ? '1' : '')
}
