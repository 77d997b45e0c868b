import type { Transaction } from '../../delta/write/transaction.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import { isSign, isWord } from '../../parser/text/tokens.ts'
import type { Cursor } from '../cursor.ts'
import { generated, itemsOf, type Tokens } from '../script.ts'
import type { Pins } from '../../query/pins.ts'
import type { Session } from '../session.ts'
import { textOf } from './assignments.ts'

/** The WITH clause of a row change, which several of its queries repeat. */

function isRecursive(clause: Tokens): boolean {
  return isWord(clause[1], 'recursive')
}

/** Each begins with its name. */
function tablesOf(clause: Tokens): Tokens[] {
  return itemsOf(clause.slice(isRecursive(clause) ? 2 : 1))
}

function countMentions(tokens: Tokens, tables: readonly Tokens[]): number {
  const names = new Set(tables.map(([name]) => folded(name?.value ?? '')))
  return tokens.filter(({ value }, index) => names.has(folded(value)) && !isSign(tokens[index + 1], '.'))
    .length
}

/** Whether the tokens may read a table of the WITH clause. */
export function mentions(tokens: Tokens, clause: Tokens): boolean {
  return countMentions(tokens, tablesOf(clause)) > 0
}

/**
 * Stores the tables that may give other rows each time, so that the source, the conditions and the new values see the same.
 * @param readers The rest of the statement.
 * @returns a WITH clause that reads them from `pins`
 */
export async function storeVolatileTables(
  { session, transaction, pins }: { session: Session; transaction: Transaction; pins: Pins },
  cursor: Cursor,
  clause: Tokens,
  readers: Tokens,
): Promise<string> {
  const tables = tablesOf(clause)
  const texts = tables.map(table => textOf(cursor, table))
  const clauseOf = (some: readonly string[]): string =>
    `WITH ${isRecursive(clause) ? 'RECURSIVE ' : ''}${some.join(', ')}`
  for (const [at, table] of tables.entries()) {
    // A stored column would lose its collation.
    const hasCollation = table.some(token => isWord(token, 'collate'))
    const mentionCount = countMentions([...tables.slice(at + 1).flat(), ...readers], [table])
    if (hasCollation || mentionCount === 0) continue
    // A single reader has no other to agree with, and may skip rows and columns that a stored table must compute.
    const trustsUdfs = mentionCount === 1
    const name = identifier(table[0]!.value)
    const text = generated(`${clauseOf(texts.slice(0, at + 1))} FROM ${name}`, table[0]!.start)
    const stored = await session.withQuery(
      text,
      async query => ((await query.isWorthStoring({ trustsUdfs })) ? await query.store() : undefined),
      { pins },
    )
    if (stored === undefined) continue
    transaction.addReads(stored.reads)
    pins.tables.set(`__with${at}`, async () => stored.source)
    texts[at] = `${name} AS (FROM __with${at})`
  }
  return clauseOf(texts)
}
