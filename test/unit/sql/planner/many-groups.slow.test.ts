import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { answerOf, difference, Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { StepRunner } from '../../../../src/sql/planner/steps/step-runner.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

/** A few values of `id` occur twice. `late` is unique but for a frequent key in the last quarter. */
const ROWS = `select hash(i % 1999900) as id, if(i > 1500000 and i % 3 = 0, null, hash(i)) as late,
  hash(hash(i) % 20000) as repeated, hash(i // 16) as clustered, nullif(i % 7, 3)::int as n, i % 10 = 0 as kept,
  if(i between 300000 and 699999, 'none', '1') as note from range(2000000) r(i)`
const tuning = { parts: 3, wholeBytes: 0 }
const SAMPLE = 'a sample of the keys of t'
const SKIPPED = [SAMPLE, 'values to aggregate of t']
const COMBINED = [SAMPLE, 'partial groups of t']
const UNSAMPLED = ['partial groups of t']

const mesh = createLocal()
let judge: Judge

beforeAll(async () => {
  judge = await Judge.open()
  await using folder = await tempFolder('groups')
  const path = join(folder.path, 't.parquet')
  await judge.run(`create table t as ${ROWS}`)
  await judge.run('copy t to $1 (dictionary_size_limit 100)', [path])
  mesh.files.write('/t.parquet', await readFile(path))
  mesh.registerTable('t', '/t.parquet')
}, 60_000)

afterAll(() => judge[Symbol.dispose]())

test.for([
  ['unique keys', 'id', 'avg(n), sum(n) filter (n > 1), count(distinct n)', SKIPPED],
  ['keys that are unique together', `t.repeated, clustered::varchar`, 'max(n)', SKIPPED],
  ['a frequent key among unique ones', 'late', 'sum(n)', COMBINED],
  ['keys that repeat far apart', 'repeated', 'sum(n)', COMBINED],
  ['few keys', 'n', 'max(id)', UNSAMPLED],
  ['an argument that is larger than its state', 'id', 'count(note)', UNSAMPLED],
  ['a total of unique keys', 'rollup (id)', 'max(n)', UNSAMPLED],
] as const)('the first steps and the answer for %s', async ([, keys, aggregates, wanted]) => {
  const sql = `select count(*), ${aggregates} from t where kept group by ${keys} order by all desc limit 30`
  const table = mesh.sql(sql, { tuning, asText: true })
  expect(difference(await answerOf(table), await judge.answer(sql))).toBeUndefined()
  const steps = await table.steps({ analyze: true })
  expect(steps.slice(0, wanted.length).map(({ what }) => what)).toEqual(wanted)
})

test('a sample that fails leaves the error to the query', async () => {
  using exchange = vi.spyOn(StepRunner.prototype, 'exchange')
  const table = mesh.sql('select count(*) from t group by id, note::int', { tuning })
  await expect(table.collect()).rejects.toThrow(`Could not convert string 'none'`)
  expect(exchange.mock.calls.map(([{ what }]) => what)).toEqual(COMBINED)
})
