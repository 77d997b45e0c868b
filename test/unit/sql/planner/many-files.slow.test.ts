import { expect, test } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** More than the planner reads the footers of. */
const FILES = 80
const ROWS = 100 * FILES
const tuning = { wholeBytes: 0, broadcastBytes: 0, parts: 4, reuse: false }

const QUERIES = [
  'select count(*), sum(a.i), sum(b.i) from t a join t b using (k)',
  'select count(*), count(b.i) from t a left join (from t where i % 3 = 0) b using (k)',
  'select count(*), max(n) from (select k, count(*) as n from t group by k)',
]

test.for([
  { keys: 'integers', key: '(i // 7 - 500)::integer', isByRange: true },
  { keys: 'dates around 1970', key: `date '1970-01-01' + (i // 7 - 500)::integer`, isByRange: true },
  { keys: 'integers that the log rounds', key: '9007199254740993 + i // 7', isByRange: false },
  { keys: 'integers and NULLs', key: 'if(i % 50 = 0, null, i // 7)', isByRange: false },
])(
  'a table of many files in the order of $keys is joined by range: $isByRange',
  async ({ key, isByRange }) => {
    await using local = createLocal()
    using judge = await Judge.open()
    const rows = `select ${key} as k, i, i // 100 as folder from range(${ROWS}) r(i)`
    await judge.run(`create table t as ${rows}`)
    await local.sql(rows).saveAsTable('t', { partitionBy: ['folder'] })
    // Keys span files, and bounds must also hold for a file with deleted rows.
    for (const engine of [(sql: string) => local.execute(sql), (sql: string) => judge.run(sql)])
      await engine('delete from t where i % 1000 = 100')
    for (const sql of QUERIES) {
      const table = local.sql(sql, { tuning, asText: true })
      expect(difference(await answerOf(table), await judge.answer(sql)), sql).toBeUndefined()
      expect((await table.explain()).includes('by range'), sql).toBe(isByRange)
    }
  },
)
