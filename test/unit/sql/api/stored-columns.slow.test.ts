import { afterEach, expect, test, vi } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** Smaller RDDs are rewritten by a step before they are stored. */
const ROWS = 100_002
const ALL = ['id', 'Key', 'noise']
const SUMS = 'select key, sum(id) as total from t group by key'

const mesh = createLocal({ workers: async () => new Map([['a', 4]]) })
const rows = mesh.range(0, ROWS, 1, 3).map(id => ({ id, Key: id % 3, noise: id / 7 }))
afterEach(() => void vi.restoreAllMocks())

/** Runs an action. Returns the columns that it writes for an RDD, and the estimated input of each step of its last job. */
async function storedBy<T>(action: () => Promise<T>) {
  const run = vi.spyOn(mesh.runner, 'run')
  const result = await action()
  const plans = run.mock.calls.map(([plan]) => plan)
  run.mockRestore()
  const [writer] = plans
    .flatMap(({ nodes }) => nodes.flatMap(node => (node.op === 'steps' ? node.steps : [])))
    .flatMap(step =>
      'fn' in step && step.fn.kind === 'builtin' && step.fn.name === 'parquetBytes' ? step.fn : [],
    )
  const plannedBytes = plans
    .at(-1)!
    .nodes.flatMap(node => (node.op === 'fragment' ? node.fragment.fetchedBytes : []))
  return { result, stored: Object.keys((writer!.args![0] as { columns: object }).columns), plannedBytes }
}

test('an RDD that one query reads stores only its columns, and the query is divided as if it stored all', async () => {
  // The threshold lies between the two sizes.
  const options = { tables: { t: rows }, tuning: { wholeBytes: 600_000, parts: 3 } }
  const [pruned, whole] = [mesh.sql(SUMS, options), mesh.sql(SUMS, options)]
  const narrow = await storedBy(() => pruned.glom().collect())
  const wide = await storedBy(() => whole.glom().collect({ optimize: false }))
  expect([narrow.stored, wide.stored]).toEqual([['id', 'Key'], ALL])
  expect(narrow.result).toEqual(wide.result)
  expect(narrow.plannedBytes).toHaveLength(2)
  expect(narrow.plannedBytes[0]! / wide.plannedBytes[0]!).toBeCloseTo(1, 3)
})

test.each([
  ['select count(*) from t', ['id']],
  ['select count(*) from t join (select 1 as key) using (key)', ['Key']],
  ['from t limit 1', ALL],
  ['select t from t limit 1', ALL],
  ['select max(c) from t as u(a, b, c)', ALL],
  ['select count(*) from t natural join (select 1 as key)', ALL],
])('"%s" stores %j', async (sql, columns) => {
  expect((await storedBy(() => mesh.sql(sql, { tables: { t: rows } }).collect())).stored).toEqual(columns)
})

test('a registered name and a script store all columns, because other queries read them too', async () => {
  const script = 'select max(id) from t; select max(noise) from t'
  expect((await storedBy(() => mesh.execute(script, { tables: { t: rows } }))).stored).toEqual(ALL)
  mesh.registerTable('t', rows)
  expect((await storedBy(() => mesh.sql(SUMS).collect())).stored).toEqual(ALL)
  mesh.unregisterTable('t')
})

test('all columns are stored if inference could not encode some rows', async () => {
  const t = { rows: rows.map(row => ({ ...row, noise: row.id === 5 ? [1] : null })), nested: true }
  const { result, stored } = await storedBy(() =>
    mesh.sql('select max(id) as id from t', { tables: { t } }).collect(),
  )
  expect([result, stored]).toEqual([[{ id: ROWS - 1 }], ALL])
})

test('the error for a misspelt column still suggests one that is not stored', async () => {
  await expect(mesh.sql('select id, noize from t', { tables: { t: rows } }).collect()).rejects.toThrow(
    /"noise"/,
  )
})
