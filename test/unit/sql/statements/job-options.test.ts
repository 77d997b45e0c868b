import { expect, onTestFinished, test, vi } from 'vitest'
import { JobGroups } from '../../../../src/rdd/dataset/job-groups.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const options = { tags: ['nightly'], speculation: false, taskTimeoutMs: 7_777 }
const mesh = createLocal()
const dataset = () => mesh.parallelize([{ a: 1 }], 1)
const query = () => mesh.sql('from d', { tables: { d: dataset() } })
const insert = r => mesh.execute('create or replace table t as from r', { tables: { r }, ...options })

test.each([
  ['execute() over a dataset', () => insert(dataset())],
  ['execute() over rows of a query', () => insert(query().filter(row => row['a'] === 1))],
  [
    'execute() over such rows with declared columns',
    () => insert({ rows: query(), columns: { a: 'DOUBLE' } }),
  ],
  [
    'execute() of SHOW ALL TABLES, with a view whose data decide its columns',
    async () => {
      await mesh.execute(`create table s as select 'x' as k; create view v as pivot s on k`, options)
      await mesh.execute('show all tables', options)
    },
  ],
  ['saveAsParquet() of rows of a query', () => query().repartition(1).saveAsParquet('/out', options)],
])('all jobs of %s have its tags, speculation and taskTimeoutMs', async (_, action) => {
  const run = vi.spyOn(JobGroups.prototype, 'run')
  onTestFinished(() => run.mockRestore())
  await action()
  expect(run).toHaveBeenCalled()
  for (const [{ taskTimeoutMs }, { name, labels }] of run.mock.calls)
    expect({ tags: labels?.tags, speculation: labels?.speculation, taskTimeoutMs }, name).toEqual(options)
})
