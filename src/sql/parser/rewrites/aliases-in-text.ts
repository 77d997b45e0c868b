import { ignoring } from '../../../base/errors.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { Binder } from '../binding/binder.ts'
import { anyPivotValues } from './pivot-values.ts'
import { edited, editedAgain, type Edit, type EditedText } from '../text/source-text.ts'
import { isSign, isWord, tokensOf, type Token } from '../text/tokens.ts'
import { expressionsIn } from '../tree.ts'
import { columnNames } from '../names/column-names.ts'
import { WrittenText } from '../names/written-text.ts'

/** The reserved words that can follow the last item of a SELECT, or the last aggregate of a PIVOT. */
const CLAUSES = [
  ...'from where group having qualify window using order limit offset fetch for'.split(' '),
  ...'union except intersect'.split(' '),
]

/** For a query that runs as its text: writes into it the aliases that `Binder.parseNamed` gives a tree. */
export async function withAliasesInText<Text extends EditedText>(text: Text, binder: Binder): Promise<Text> {
  const { sql, origin } = edited(text.sql, anyPivotValues(tokensOf(text.sql)))
  // DuckDB reports a syntax error when it runs the text.
  const tree = await binder.parseAsWritten(sql).catch(ignoring('SQL_INVALID'))
  if (tree === undefined) return text
  const written = new WrittenText(sql)
  const names = columnNames(tree, written, each => binder.callsUdf(each))
  const edits = [...names].flatMap(([item, name]): Edit[] => {
    const at = expressionsIn(item)
      .values()
      .map(each => written.indexOf(each))
      .find(index => index !== undefined)
    if (at === undefined) return []
    const end = origin(lastTokenOfItem(written.tokens, at).end - 1) + 1
    return [{ start: end, end, text: ` AS ${identifier(name)} ` }]
  })
  return { ...text, ...editedAgain(text, edits) }
}

/** @param at The index of one of the item's tokens, outside its subqueries. */
function lastTokenOfItem(tokens: readonly Token[], at: number): Token {
  const change = (token: Token | undefined): number =>
    Number(isSign(token, '(', '[', '{')) - Number(isSign(token, ')', ']', '}'))
  const isKeyword = (index: number, ...words: string[]): boolean =>
    isWord(tokens[index], ...words) && !isSign(tokens[index - 1], '.')
  const startsList = (index: number): boolean =>
    isKeyword(index, 'select', 'using') || (isSign(tokens[index], '(') && isKeyword(index - 1, 'pivot'))
  // Going back to the start of the list counts the brackets that are open at the token.
  let depth = 0
  for (let index = at - 1, level = 0; index >= 0 && !(level === depth && startsList(index)); index--) {
    level += change(tokens[index])
    depth = Math.max(depth, level)
  }
  let next = at
  for (; next < tokens.length; next++) {
    // IS DISTINCT FROM and WITHIN GROUP continue the item.
    const startsClause = isKeyword(next, ...CLAUSES) && !isKeyword(next - 1, 'distinct', 'within')
    if (depth === 0 && (startsClause || isSign(tokens[next], ',', ')', ';'))) break
    depth += change(tokens[next])
  }
  return tokens[next - 1]!
}
