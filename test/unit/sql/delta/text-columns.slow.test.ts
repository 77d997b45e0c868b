import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** Values of other types that are written to a VARCHAR column. */

function local() {
  const warnings: string[] = []
  const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  const textsOf = async (table: string) =>
    (await mesh.sql<{ v: string | null }>(`select v from ${table} order by id`).collect()).map(({ v }) => v)
  return { mesh, warnings, textsOf }
}

test('nested values appended to a text column get the same JSON as with nested: false', async () => {
  const { mesh, warnings, textsOf } = local()
  const v = {
    numbers: [1, 1.5, null, -20],
    text: 'a "b", ü\n',
    at: new Date('2025-06-01T23:30:00.120Z'),
    bytes: new Uint8Array([1, 255]),
    inner: [{ big: 2n ** 60n, on: true }, null],
    byKey: new Map([['a', [2]]]),
  }
  await mesh.parallelize([{ id: 1, v }]).saveAsTable('t', { nested: false })
  await mesh
    .parallelize([
      { id: 2, v },
      { id: 3, v: null },
    ])
    .saveAsTable('t', { mode: 'append', nested: true })
  const [first, ...others] = await textsOf('t')
  expect(others).toEqual([first, null])
  expect(warnings).toEqual([])
})

test('INSERT into a text column stores lists, maps and structs as JSON', async () => {
  const { mesh, textsOf } = local()
  await mesh.execute(
    `create table t (id int, v varchar);
    insert into t select 1, {d: [1.50, 100.00], small: -0.5::decimal(1,1), pair: (1, 'a'), m: map {1: 'x'}};
    insert into t select 0, [timestamp '2025-01-01', null]::timestamp[2];
    insert into t values (2, [timestamptz '2025-06-02 01:30:00.000001']);
    insert into t values (3, ['a b']), (4, {k: 'c'}), (5, $1), (6, 'plain'), (7, 2), (8, 1.5)`,
    { values: [['d']], timeZone: 'Europe/Berlin' },
  )
  expect(await textsOf('t')).toEqual([
    '["2025-01-01T00:00:00.000Z",null]',
    '{"d":[1.5,100],"small":-0.5,"pair":[1,"a"],"m":{"1":"x"}}',
    '["2025-06-01T23:30:00.000001Z"]',
    '["a b"]',
    '{"k":"c"}',
    '["d"]',
    'plain',
    '2',
    '1.5',
  ])
})

test('appending numbers to a text column warns once, with a statement that fixes the column type', async () => {
  const { mesh, warnings } = local()
  await mesh.parallelize([{ id: 1, refund: null }]).saveAsTable('orders', { types: { refund: 'VARCHAR' } })
  await mesh
    .parallelize([9, 100], 2)
    .map(refund => ({ id: 2, refund }))
    .saveAsTable('orders', { mode: 'append' })
  expect(warnings).toEqual([expect.stringMatching(/^column "refund" of \/tables\/orders is VARCHAR/)])
  await mesh.execute(/ALTER TABLE[^.]*/.exec(warnings[0]!)![0])
  expect(await mesh.sql('select max(refund) m from orders').first()).toEqual({ m: 100 })
})

test('the suggested statement also fixes nested text fields', async () => {
  const { mesh, warnings } = local()
  await mesh.execute(`create table t (id int not null, s struct(l varchar[], name varchar)) partitioned by (id);
    insert into t select 1, {l: [], name: null}`)
  expect(warnings).toEqual([])
  await mesh.parallelize([{ id: 2, s: { l: [9, 100] } }]).saveAsTable('t', { mode: 'append', nested: true })
  const statement = /ALTER TABLE[^.]*/.exec(warnings.join())![0]
  await mesh.execute(statement)
  expect(await mesh.sql('from t where id = 2').collect()).toEqual([{ id: 2, s: { l: [9, 100], name: null } }])
})

test('INSERT into a text column warns about numbers and booleans, but not NULL, text or no rows', async () => {
  const { mesh, warnings } = local()
  await mesh.execute(`create table t (id int, v varchar, part varchar) partitioned by (part);
    insert into t select 1, null, null; insert into t select 1, 2, 3 where false; insert into t select 1, 2::text, 'a'`)
  expect(warnings).toEqual([])
  await mesh.execute('insert into t values (1, true, $1)', { values: [7] })
  expect(warnings).toEqual([expect.stringMatching(/"v".*BOOLEAN/), expect.stringMatching(/"part"/)])
})

test('a DOUBLE column that is widened for a leading zero keeps its other codes', async () => {
  const { mesh, textsOf } = local()
  await mesh.parallelize([{ id: 1, v: 10115 }], 1).saveAsTable('t')
  await mesh.parallelize([{ id: 2, v: '01067' }], 1).saveAsTable('t', { mode: 'append', mergeSchema: true })
  expect(await textsOf('t')).toEqual(['10115', '01067'])
})

test('a Date in a text column keeps its zone', async () => {
  const { mesh, warnings, textsOf } = local()
  await mesh.execute('create table t (id int, v varchar)')
  const rows = mesh.parallelize([{ id: 1, v: new Date('2025-06-01T23:30Z') }], 1)
  await rows.saveAsTable('t', { mode: 'append' })
  await mesh.execute('insert into t select 2, v::timestamptz from given', { tables: { given: rows } })
  expect(await textsOf('t')).toEqual(['2025-06-01T23:30:00.000Z', '2025-06-01 23:30:00+00'])
  expect(warnings).toEqual([])
})

test("the changelog's query finds keys in two spellings, and its remedy leaves one row for each", async () => {
  const { mesh, warnings, textsOf } = local()
  const doubled = async (from: string) => {
    const rows = await mesh
      .sql<{ spellings: string[] }>(
        `SELECT list(DISTINCT v ORDER BY v) AS spellings FROM ${from}
        GROUP BY coalesce(TRY_CAST(v AS DOUBLE)::VARCHAR, TRY_CAST(v AS TIMESTAMPTZ)::VARCHAR, lower(v))
        HAVING count(DISTINCT v) > 1 ORDER BY 1`,
      )
      .collect()
    return rows.map(({ spellings }) => spellings)
  }
  const uuid = '6F9619FF-8B86-4011-B42D-00C04FC964FF'
  const keys = [
    ['1.1', '1.10', 'DOUBLE'],
    ['2026-01-31 10:00:00', '2026-01-31T10:00:00', 'TIMESTAMP'],
    ['2026-02-01 08:00:00', '2026-02-01T10:00:00+02:00', 'TIMESTAMPTZ::TIMESTAMP'],
    [uuid.toLowerCase(), uuid, 'UUID'],
  ]
  const merge = (id: number) =>
    mesh.execute(`merge into t using '/${id}.csv' s using (v) when not matched then insert *`)
  await mesh.execute(`create table t (id int, v text); insert into t values (8, '1.2'), (9, 'other')`)
  for (const [id, [, text, type]] of keys.entries()) {
    mesh.files.write(`/${id}.csv`, `id,v\n${id},${text}\n`)
    await mesh.execute(`insert into t select ${id}, $1::${type}::text`, { values: [text] })
  }
  const pairs = keys.map(([stored, text]) => (stored < text ? [stored, text] : [text, stored]))
  const withFiles = `(SELECT v FROM t UNION SELECT v FROM read_csv('/*.csv', all_varchar = true))`
  expect([await doubled('t'), await doubled(withFiles)]).toEqual([[], pairs])

  await merge(0)
  expect(await doubled('t')).toEqual([pairs[0]])
  await mesh.execute(`DELETE FROM t WHERE v = '1.1'`)
  for (const [stored, text] of keys.slice(1))
    await mesh.execute('UPDATE t SET v = $1 WHERE v = $2', { values: [text, stored] })
  for (const id of keys.keys()) await merge(id)
  expect(await doubled(withFiles)).toEqual([])
  expect(await textsOf('t')).toEqual([...keys.map(([, text]) => text), '1.2', 'other'])
  expect(warnings).toEqual([])
})
