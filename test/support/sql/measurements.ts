import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect } from 'vitest'
import { answerOf, difference, Judge } from '../../../scripts/bench/tpch/judge.ts'
import { tempFolder } from '../temp-folder.ts'
import { WAYS } from './ways.ts'
import { createLocal } from '../../../src/sql/index.ts'
import type { LocalDatasets } from '../../../src/sql/api/local-datasets.ts'

/** The files differ in size, so that an unweighted mean of per-task means gives a wrong result. */
const FILES = ['id < 701', 'id between 701 and 1903', 'id > 1903', 'false']
const ROWS = `select id, nullif(id % 13, 4)::integer as site, ['a', 'B', 'it''s', null][id % 4 + 1] as kind,
  nullif(hash(id) % 1000, 9)::integer as n, 0.1::double as same, 1e9 + id % 5 as far, (id % 70 / 4)::decimal(9, 2) as price,
  date '2024-01-01' + (id % 90)::integer as day, timestamp '2024-01-01' + to_seconds(id * 7919) as ts from range(3000) r(id)`

export interface Measurements {
  mesh: LocalDatasets
  /** Checks the result against standalone DuckDB, and that no step falls back to one task. @returns the query plan */
  checked: (sql: string, tuning?: object) => Promise<string>
  /** Runs a query in standalone DuckDB. */
  rows: (sql: string) => Promise<(string | null)[][]>
}

/** The table `m` of 3,000 rows, for the tests of one file. */
export function measurements(): Measurements {
  const mesh = createLocal()
  let judge: Judge
  beforeAll(async () => {
    judge = await Judge.open()
    await judge.run(`create table m as ${ROWS}`)
    await using folder = await tempFolder('measurements')
    const scratch = join(folder.path, 'part.parquet')
    for (const [at, condition] of FILES.entries()) {
      await judge.run(`copy (from m where ${condition}) to $1 (format parquet)`, [scratch])
      mesh.files.write(`/m/${at}.parquet`, await readFile(scratch))
    }
    mesh.registerTable('m', '/m')
  })
  afterAll(() => judge[Symbol.dispose]())
  return {
    mesh,
    rows: sql => judge.rows(sql),
    async checked(sql, tuning = WAYS['by key']) {
      const table = mesh.sql(sql, { tuning, asText: true })
      const isOrdered = /order by [^()]*$/.test(sql)
      expect(difference(await answerOf(table), await judge.answer(sql), { isOrdered })).toBeUndefined()
      const steps = await table.explain()
      expect(steps).not.toMatch(/whole.*because (?!it is small)/)
      return steps
    },
  }
}
