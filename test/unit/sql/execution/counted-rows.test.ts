import { readFile } from 'node:fs/promises'
import { beforeAll, expect, test, vi } from 'vitest'
import { BIGINT } from '../../../../src/rows/types/data-type.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { reader } from '../../../../src/sql/duckdb/sql-text.ts'
import { countedUnion, type Branch } from '../../../../src/sql/execution/counted-rows.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal()
const TUNING = { wholeBytes: 0, parts: 3, ranges: false, reuse: false }

beforeAll(async () => {
  await using database = await Database.open({})
  const store = async (path: string, sql: string): Promise<void> => {
    const local = database.newPath()
    await database.run(`COPY (${sql}) TO '${local}' (format ${path.split('.')[1]})`)
    mesh.files.write(path, await readFile(local))
  }
  const sales = (rows: number): string =>
    `select range % 1000 as item, hash(range) as amount from range(${rows})`
  await store('/items.parquet', 'select range as id from range(1000)')
  for (const format of ['parquet', 'csv', 'json'])
    for (const [at, rows] of [9_000, 500, 9_000].entries())
      await store(`/${format}/${at}.${format}`, sales(rows))
})

/** Runs a join of these sales. @returns the condition of each task's hash join, whose right side is built */
async function joinsOf(sales: string): Promise<string[]> {
  const joins: string[] = []
  // oxlint-disable-next-line typescript/unbound-method -- It is called with its database.
  const { run } = Database.prototype
  using _spy = vi.spyOn(Database.prototype, 'run').mockImplementation(async function (this: Database, sql) {
    if (sql.startsWith('COPY')) {
      const [[, plan = ''] = []] = await this.rows<string[]>(`EXPLAIN (format json) ${sql}`)
      joins.push(...Array.from(plan.matchAll(/"Conditions": "(.*?)"/g), ([, condition = '']) => condition))
    }
    return await run.call(this, sql)
  })
  const sql = `select count(amount)::integer as n from ${sales} join '/items.parquet' on item = id`
  expect(await mesh.sql(sql, { tuning: TUNING }).collect()).toEqual([{ n: 18_500 }])
  return joins
}

test.for([
  `'/parquet/*.parquet'`,
  `'/csv/*.csv'`,
  `'/json/*.json'`,
  `read_parquet('/parquet/*.parquet', explicit_cardinality = 5)`,
])('all tasks that join %s build the smaller table', async sales => {
  const joins = await joinsOf(sales)
  expect(joins.length).toBeGreaterThan(1)
  expect(joins.filter(condition => !condition.endsWith(' = id'))).toEqual([])
})

test('a profile shows only the scans of the query', async () => {
  const sql = `select count(amount) from '/csv/1.csv' join '/items.parquet' on item = id where item < amount`
  const plan = await mesh.sql(sql).explain({ analyze: true })
  expect(plan.match(/rows +(?:filtered )?scan/g)).toHaveLength(2)
  expect(plan).not.toContain('union')
})

test('the estimate of a join does not depend on the readers and conditions of its input', async () => {
  await using database = await Database.open({})
  const path = database.newPath()
  await database.run(`COPY (select range as id from range(500)) TO '${path}' (format parquet)`)
  const plain: Branch = { select: options => `FROM ${reader('parquet', [path], options)}`, isPlain: true }
  const estimateOf = async (branches: Branch[], conditions: string[]): Promise<string | undefined> => {
    const input = { columns: [{ name: 'id', type: BIGINT }], rows: 70_000 }
    const view = countedUnion(branches, conditions, input, () => database.newPath())
    const sql = `EXPLAIN (format json) FROM (${view}) JOIN range(500) ON id = range`
    const [[, plan = ''] = []] = await database.rows<string[]>(sql)
    return /"Conditions".*?"Estimated Cardinality": "(\d+)"/s.exec(plan)?.[1]
  }
  expect(await estimateOf([plain], [])).toBe('70000')
  expect(await estimateOf([plain, plain, plain], [])).toBe('70000')
  expect(await estimateOf([plain], ['id > 5'])).toBe('70000')
})
