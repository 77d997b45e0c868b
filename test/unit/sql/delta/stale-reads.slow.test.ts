import { afterEach, beforeEach, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

let mesh
let warnings
const row = id => mesh.sql(`select ${id} as id`).toDF()
const append = df => df.saveAsTable('t', { mode: 'append' })

beforeEach(async () => {
  warnings = []
  mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  await row(1).saveAsTable('t')
})
afterEach(() => mesh[Symbol.asyncDispose]())

/** Tries to add the same row three times. @returns the number of rows in the table */
async function addIfNew(known) {
  for (let round = 0; round < 3; round++) await append(row(2).join(known(), 'id', 'anti'))
  return await mesh.read.table('t').count()
}

test.each([
  ['a table', () => mesh.read.table('t')],
  ['a path', () => mesh.read.parquet('/tables/t/')],
  ['a query', () => mesh.sql('select id from t where id > 0').toDF()],
])('%s keeps its version after an own write, and warns once', async (_, source) => {
  const known = source()
  expect(await addIfNew(() => known)).toBe(4)
  expect(warnings).toEqual([
    expect.stringMatching(/^\/tables\/t\/? is read at version 0, .* written version 1, .*\{ version: 0 \}/),
  ])
})

test('both remedies work without a warning', async () => {
  expect(await addIfNew(() => mesh.read.table('t'))).toBe(2)
  const first = mesh.read.table('t', { version: 0 })
  expect(await addIfNew(() => first)).toBe(5)
  expect(warnings).toEqual([])
})

test('overwrites, concurrent writes, cached rows and compaction give no warning', async () => {
  await mesh.read.table('t').saveAsTable('t', { mode: 'overwrite' })
  await Promise.all(
    [1, 2, 3].flatMap(id => [
      append(row(id).join(mesh.read.table('t'), 'id')),
      mesh.execute('insert into t select max(id) from t'),
    ]),
  )
  const cached = mesh.read.table('t').cache()
  await append(cached)
  await cached.distinct().count()
  const before = mesh.read.table('t')
  await before.count()
  await mesh.execute('optimize t')
  await before.distinct().count()
  expect(warnings).toEqual([])
})

test('a batch of a stream gives no warning', async () => {
  const counts = []
  for (const id of [2, 3]) {
    for await (const batch of mesh.tableChanges('t', { checkpoint: 'c' })) {
      await batch.rows.count()
      if (counts.length < 2) await append(row(id))
      counts.push(await batch.rows.distinct().count())
    }
  }
  expect(counts.slice(0, 2)).toEqual([1, 1])
  expect(warnings.splice(0).filter(text => !text.includes('without a txn'))).toEqual([])
})

test.each(['count', 'collect'])('%s() of the same DataFrame warns after an own write', async action => {
  const known = mesh.read.table('t')
  const before = await known[action]()
  await append(row(2))
  expect(await known[action]()).toEqual(before)
  expect(warnings).toEqual([expect.stringContaining('is read at version 0')])
})
