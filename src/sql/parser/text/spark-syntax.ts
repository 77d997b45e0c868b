import { sqlRefused } from '../../duckdb/sql-errors.ts'
import type { Token } from './tokens.ts'

/** Forms of Spark SQL that would be syntax errors, with what to do instead. */
const ADVICE = new Map([
  [
    /^(?!restore ).* (?:version|timestamp) as of (?!from |[,)])/,
    `AS OF is not supported: write FROM t [alias] AT (VERSION => 3), or AT (TIMESTAMP => '2025-06-01')`,
  ],
  [/^restore .* timestamp as of /, 'RESTORE takes VERSION AS OF: DESCRIBE HISTORY has the time of each'],
  [/^optimize \S+ (?:where|zorder)/, 'OPTIMIZE merges all small files: omit WHERE and ZORDER'],
  [/^truncate (?:table )?\S+ partition /, 'TRUNCATE removes all rows: write DELETE FROM t WHERE …'],
])

/** @param tokens One statement. @throws SQL_REFUSED */
export function refuseSparkSyntax(tokens: readonly Token[]): void {
  const shape = tokens.map(({ kind, value }) => (kind === 'word' || kind === 'sign' ? value : '?')).join(' ')
  for (const [form, advice] of ADVICE) if (form.test(shape)) throw sqlRefused(advice)
}
