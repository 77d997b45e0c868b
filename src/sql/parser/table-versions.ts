import { sqlRefused } from '../duckdb/sql-errors.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { editedAgain, type Edit, type EditedText } from './text/source-text.ts'
import { defaultAlias, opensTable } from './table-names.ts'
import { argumentsAt, hasQuery, isSign, isWord, tokensOf, type Token } from './text/tokens.ts'

/** `name AT (VERSION => sql)` or `name AT (TIMESTAMP => sql)`. */
export interface TableVersion {
  name: string
  sql: string
  isTime: boolean
}

/**
 * Gives each time travel reference a unique name, and removes its AT clause. It edits the text rather than the tree,
 * because a query that cannot be planned runs as text. @throws SQL_REFUSED
 */
export function withNamedVersions(text: EditedText): EditedText & { versions: Map<string, TableVersion> } {
  const tokens = tokensOf(text.sql)
  const versions = new Map<string, TableVersion>()
  const edits: Edit[] = []
  for (const [index, token] of tokens.entries()) {
    if (!isWord(token, 'at') || !isSign(tokens[index + 1], '(') || !isSign(tokens[index + 3], '=>')) continue
    const table = tableBefore(tokens, index)
    if (table === undefined || !isWord(tokens[index + 2], 'version', 'timestamp')) continue
    const { close } = argumentsAt(tokens, index + 1)
    if (hasQuery(tokens.slice(index + 2, close)))
      throw sqlRefused('the version of a table is a constant or a parameter, not a query')
    const key = `AT(…)${versions.size + 1}`
    const sql = text.sql.slice(tokens[index + 3]!.end, tokens[close]!.start)
    versions.set(key, { name: table.value, sql, isTime: isWord(tokens[index + 2], 'timestamp') })
    const alias = table === tokens[index - 1] ? ` AS ${identifier(defaultAlias(table.value))}` : ''
    edits.push(
      { start: table.start, end: table.end, text: identifier(key) + alias },
      { start: token.start, end: tokens[close]!.end, text: '' },
    )
  }
  return { ...editedAgain(text, edits), versions }
}

/** The name in `name [[AS] alias [(columns)]]`, which ends before `end`. */
function tableBefore(tokens: readonly Token[], end: number): Token | undefined {
  let at = end - 1
  if (isSign(tokens[at], ')'))
    at = tokens.findLastIndex((each, index) => index < end && isSign(each, '(')) - 1
  for (; at > 0 && tokens[at]!.kind !== 'sign'; at--)
    if (opensTable(tokens[at - 1]) || isSign(tokens[at - 1], ',', '(')) return tokens[at]
  return undefined
}
