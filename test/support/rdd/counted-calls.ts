import { appendFileSync, existsSync, statSync } from 'node:fs'
import type { RDD } from '../../../src/rdd/dataset/rdd.ts'
import type { SqlContext } from '../../../src/sql/index.ts'

export interface Answer {
  id: number
  error: null
}

/**
 * An RDD whose map function simulates a paid service. Each call appends a byte to the file, so calls can be counted.
 */
export function countedRows(mesh: SqlContext, file: string, rows = 600, partitions = 6): RDD<Answer> {
  return mesh.range(0, rows, 1, partitions).mapAsync(async id => {
    appendFileSync(file, '.')
    return { id, error: null }
  })
}

export function callsIn(file: string): number {
  return existsSync(file) ? statSync(file).size : 0
}

const SEVERAL_STEPS = `select count(*) from t a join t b using (id) where a.id > (select avg(id) from t)`

/** Actions that need two passes over their rows. */
export const TWO_PASSES: [name: string, action: (rows: RDD<Answer>, path: string) => Promise<unknown>][] = [
  ['saveAsCsv', (rows, path) => rows.saveAsCsv(path, { header: true })],
  ['saveAsParquet', (rows, path) => rows.saveAsParquet(path)],
  [
    'a save with empty first partitions',
    (rows, path) => rows.filter(row => row.id > 300).saveAsParquet(path),
  ],
  ['a save of one partition', (rows, path) => rows.coalesce(1).saveAsParquet(path)],
  ['a save after a shuffle', (rows, path) => rows.repartition(3).saveAsCsv(path)],
  ['histogram', rows => rows.map(row => row.id).histogram(4)],
  ['takeSample', rows => rows.takeSample(false, 20)],
  [
    'a query of several steps',
    rows =>
      rows.context.sql(SEVERAL_STEPS, { tables: { t: rows }, tuning: { wholeBytes: 0, parts: 2 } }).collect(),
  ],
  [
    'a query that reads one RDD under two names',
    rows => rows.context.sql('from a union all from b', { tables: { a: rows, b: rows } }).count(),
  ],
  [
    'queries of a registered table',
    async rows => {
      const { context } = rows
      context.registerTable('answers', rows)
      await Promise.all([context.sql('from answers').columns(), context.sql('from answers').count()])
      await context.sql('select max(id) from answers').collect()
    },
  ],
]
