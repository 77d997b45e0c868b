import { isSign, isWord, tokensOf } from '../../sql/parser/text/tokens.ts'

/** In PostgreSQL, `now()` and `current_date` are those of the transaction's start. DuckDB would read the clock in each query. */

const READS_TIME = /\b(?:now"?\s*\(|(?:current_timestamp|transaction_timestamp|localtime|localtimestamp)\b)/i
const READS_DATE = /\b(?:current_date\b|age"?\s*\()/i
/** In every time zone, days begin at a multiple of this. */
const QUARTER_HOUR_MS = 900_000

/** Whether a client's query needs the start of its transaction. Others do not get it, so that they can share cached results. */
export function needsStartTime(sql: string, startMs: number, nowMs: number): boolean {
  const mayBeLaterDay = Math.floor(startMs / QUARTER_HOUR_MS) !== Math.floor(nowMs / QUARTER_HOUR_MS)
  return READS_TIME.test(sql) || (mayBeLaterDay && READS_DATE.test(sql))
}

/** Replaces `now()` and `current_date()` in a translated query by constants. */
export function atStartTime(sql: string, startMs: number): string {
  const instant = `CAST('${new Date(startMs).toISOString()}' AS TIMESTAMPTZ)`
  const tokens = tokensOf(sql)
  return tokens.reduceRight((text, token, at) => {
    if (!isWord(token, 'now', 'current_date') || !isSign(tokens[at + 1], '(')) return text
    const constant = isWord(token, 'now') ? instant : `CAST(${instant} AS DATE)`
    return text.slice(0, token.start) + constant + text.slice(tokens[at + 2]!.end)
  }, sql)
}
