import { afterEach, describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** RDDs and JSON files as the source of INSERT and MERGE. */

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })

afterEach(() => {
  mesh.files.clear()
  expect(warnings.splice(0)).toEqual([])
})

const UPSERT = 'merge into t using s using (id) when matched then update set * when not matched then insert *'
const PHONES = `create table t as select 1 id, '555' phone`

const run = (statement: string, rows: object[], options = {}) =>
  mesh.execute(statement, { tables: { s: mesh.parallelize(rows, 1) }, ...options })
const contents = () => mesh.sql('from t order by all').collect()
const oneWarning = (pattern: RegExp) => expect(warnings.splice(0)).toEqual([expect.stringMatching(pattern)])

describe('INSERT', () => {
  const ROUTES = 'create table t (origin text, target text)'
  const ROUTE = { target: 'OSL', origin: 'LIS' }
  const SWAPPED = { origin: 'OSL', target: 'LIS' }

  test.each([
    'insert into t from s',
    'insert into t (origin, target) select * from s',
    `with w as (from s where origin <> '') insert into t from (select w.* from w)`,
    `insert into t select * exclude (origin), 'LIS' as origin from s`,
    `insert into t from '/a.jsonl'`,
    `insert into t from '/array.json'`,
    'insert into t from q',
  ])('fields go to the columns of their names in: %s', async statement => {
    await mesh.files.store.put('/a.jsonl', Buffer.from(JSON.stringify(ROUTE)), {})
    await mesh.files.store.put('/array.json', Buffer.from(JSON.stringify([ROUTE])), {})
    const tables = { s: mesh.parallelize([ROUTE], 1), q: mesh.sql(`from '/a.jsonl'`) }
    await mesh.execute(`${ROUTES}; ${statement}`, { tables })
    expect(await contents()).toEqual([ROUTE])
  })

  test.each([
    'insert into t select target, origin from s',
    'insert into t (from s select target, origin)',
    'insert into t with w as (from s) select target, origin from w where 2 * 2 > 0 union from s',
  ])('the order of a select list holds, with a warning, in: %s', async statement => {
    await run(`${ROUTES}; ${statement}`, [ROUTE])
    expect(await contents()).toEqual([SWAPPED])
    oneWarning(/^"target" was stored in the column "origin" of t.*BY NAME/)
  })

  test.each([
    `from '/day.csv'`,
    `select distinct * from '/day.csv'`,
    `(with w as (from '/day.csv') select w.* from w)`,
    'table u',
    'from (select target, origin from u)',
  ])('* is refused if its names contradict the positions, in: %s', async query => {
    await mesh.files.store.put('/day.csv', Buffer.from('target,origin\nOSL,LIS\n'), {})
    await mesh.execute(`${ROUTES}; create table u as from read_csv('/day.csv', header = true)`)
    const insert = (how: string) => mesh.execute(`insert into t ${how} ${query}`)
    await expect(insert('')).rejects.toThrow(/"target" would be stored in the column "origin" of t.*BY NAME/)
    await expect(insert('(origin, target)')).rejects.toThrow('BY POSITION')
    expect(await contents()).toEqual([])
    for (const how of ['by name', '(target, origin)']) await insert(how)
    expect(await contents()).toEqual([ROUTE, ROUTE])
    await mesh.execute('delete from t')
    for (const how of ['by position', 'by position (origin, target)']) await insert(how)
    expect(await contents()).toEqual([SWAPPED, SWAPPED])
  })

  test('generated names do not contradict the positions, unlike chosen ones', async () => {
    await mesh.files.store.put('/bare.csv', Buffer.from('3,4\n'), {})
    await mesh.execute(
      `create table c (col1 int, col2 int); insert into c select * from (values (1, 2));
       merge into c using (values (5, 6)) s on false when not matched then insert *;
       create table d (column1 int, column2 int); insert into d from read_csv('/bare.csv', header = false)`,
    )
    expect(await mesh.sql('select col1 a, col2 b from c union all from d order by a').collect()).toEqual([
      { a: 1, b: 2 },
      { a: 3, b: 4 },
      { a: 5, b: 6 },
    ])
    await expect(mesh.execute('insert into c from (select col2, col1 from c)')).rejects.toThrow('BY NAME')
  })

  test.each([
    ['insert into t by position from s', ROUTE],
    ['insert into t (origin, target) select target, origin from s', ROUTE],
    ['insert into t from s', { a: 'OSL', b: 'LIS' }],
    ['insert into t (origin, target) from s', { origin: 'OSL', b: 'LIS' }],
    [`insert into t select *, upper('lis') from s`, { origin: 'OSL' }],
  ])('positions hold without a warning in: %s of %j', async (statement, row) => {
    await run(`${ROUTES}; ${statement}`, [row])
    expect(await contents()).toEqual([SWAPPED])
  })

  test('a missing field is NULL, and a new one needs mergeSchema', async () => {
    await run(`${ROUTES}; insert into t from s`, [{ target: 'OSL' }])
    const rows = [{ origin: 'LIS', seats: 2 }]
    await expect(run('insert into t from s', rows)).rejects.toThrow(/no column "seats".*mergeSchema/)
    await run('insert into t from s', rows, { mergeSchema: true })
    expect(await contents()).toEqual([
      { origin: 'LIS', target: null, seats: 2 },
      { origin: null, target: 'OSL', seats: null },
    ])
  })

  test('numbers become text as in an append, and an empty RDD inserts nothing', async () => {
    await run('create table t (id text); insert into t select code from s', [{ code: 44 }, { code: 1.5 }])
    oneWarning(/stored as text/)
    expect(await run('insert into t from s', [])).toMatchObject({ rowCount: 0, version: 1 })
    await expect(run('insert into t select code from s', [])).rejects.toThrow('{ rows, columns')
    expect(await contents()).toEqual([{ id: '1.5' }, { id: '44' }])
  })
})

describe('MERGE', () => {
  test('a field is not stored in a column of another name, and a missing one keeps its value', async () => {
    await expect(run(`${PHONES}; ${UPSERT}`, [{ id: 1, city: 'Oslo' }])).rejects.toThrow(
      'the source lacks "phone", and t lacks "city"',
    )
    await run(UPSERT, [{ id: 1 }, { id: 2 }])
    expect(await contents()).toEqual([
      { id: 1, phone: '555' },
      { id: 2, phone: null },
    ])
  })

  test('a query with a column of another name is matched by position, with a warning', async () => {
    await mesh.execute(`${PHONES}; ${UPSERT.replace('using s', `using (select 1 id, '7' tel) s`)}`)
    expect(await contents()).toEqual([{ id: 1, phone: '7' }])
    oneWarning(/^"tel" was stored in the column "phone"/)
  })

  test('a field that is neither stored nor used gets a warning', async () => {
    const statement = `merge into t using s using (id) when matched and op = 'U' then update by name`
    await run(`${PHONES}; ${statement}`, [{ op: 'U', phone: '7', name: 'Bo', id: 1 }])
    expect(await contents()).toEqual([{ id: 1, phone: '7' }])
    oneWarning(/^t has no column "name",.*mergeSchema/)
  })

  test('numbers match the keys of a text column as text', async () => {
    await run(`create table t as from (values ('k-1', 0), ('044', 0), ('7', 0)) v(id, n); ${UPSERT}`, [
      { id: 44, n: 1 },
      { id: 7, n: 1 },
    ])
    expect(await mesh.sql('select list(id order by id) ids from t where n = 1').first()).toEqual({
      ids: ['44', '7'],
    })
  })

  test('numbers are not ordered as text', async () => {
    await mesh.execute(`create table t as select 'k' id, '0' a, '0' b union all select '1', '0', '0'`)
    const rows = [{ id: 1, a: 10, b: 9 }]
    const update = (condition: string) =>
      run(`merge into t using s on t.id = s.id and ${condition} when matched then update set *`, rows)
    expect(await update('s.a > s.b')).toMatchObject({ rowCount: 1 })
    await expect(update('s.a >= t.b')).rejects.toThrow('Cannot compare')
    expect(await update('s.b <> t.a')).toMatchObject({ rowCount: 1 })
  })

  test('numbers in lists and structs become text as they do in an append', async () => {
    const rows = mesh.parallelize([{ id: 1, codes: [44, 1.5], geo: { zip: 44 } }], 1)
    await mesh.execute('create table t (id int, codes text[], geo struct(zip text))')
    await mesh.execute(UPSERT, { tables: { s: { rows, nested: true } } })
    await rows.saveAsTable('t', { mode: 'append', nested: true })
    const stored = { id: 1, codes: ['44', '1.5'], geo: { zip: '44' } }
    expect(await contents()).toEqual([stored, stored])
    expect(warnings.splice(0)).toContainEqual(expect.stringContaining('stored as text'))
  })

  test('an empty RDD has whatever fields the clauses name, and matches no row', async () => {
    await mesh.execute(PHONES)
    const statement = `merge into t using s on t.id = s.key when matched and s.op = 'D' then delete`
    for (const each of [UPSERT, statement])
      expect(await run(each, [])).toMatchObject({ rowCount: 0, version: 0 })
    const unmatched = `${statement} when not matched by source then update set`
    await expect(run(`${unmatched} typo = 'gone'`, [])).rejects.toThrow('t has no column "typo"')
    await run(`${unmatched} phone = 'gone'`, [])
    expect(await contents()).toEqual([{ id: 1, phone: 'gone' }])
  })

  const OLD = new Date('2026-01-01T12:00Z')
  const NEW = new Date('2026-02-01T12:00Z')

  test.each([
    ['seen = coalesce(s.seen, t.seen)', { seen: null }, { seen: OLD }],
    ['seen = greatest(s.seen, t.seen)', { seen: NEW.toISOString() }, { seen: NEW }],
    [`seen = strptime(s.seen, '%d.%m.%Y')`, { seen: null }, { seen: null }],
    ['n = round(s.n)', { n: 1.6 }, { n: 2 }],
    ['n = len(s.tags), tags = s.tags', { tags: ['a', 'b', 'c'] }, { n: 3, tags: ['a', 'b', 'c'] }],
  ])('SET %s works with %j', async (assignments, fields, expected) => {
    await mesh
      .parallelize([{ id: 1, n: 0, seen: OLD, tags: ['x'] }], 1)
      .saveAsTable('t', { types: { n: 'INT', tags: 'VARCHAR[]' } })
    const statement = `merge into t using s using (id) when matched then update set ${assignments}`
    await run(statement, [{ id: 1, ...fields }], { timeZone: 'Europe/Berlin' })
    expect(await contents()).toMatchObject([expected])
  })

  test('the error about duplicates shows the key', async () => {
    await mesh.execute(`create table t as from (values ('a', 1, 0), ('k-71', 2, 0)) v(id, shop, n)`)
    const rows = ['a', 'k-71', 'k-71'].map(id => ({ id, shop: id === 'a' ? 1 : 2, n: 1 }))
    await expect(run(UPSERT.replace('(id)', '(id, shop)'), rows)).rejects.toThrow(
      'with id = k-71, shop = 2 matches 2 rows',
    )
  })

  test('mergeSchema adds the columns and struct fields of the source in the same commit', async () => {
    await mesh.execute(`create table t as select i id, {country: 'NO'} geo from (values (1), (2)) v(i)`)
    const rows = mesh.parallelize([2, 3].map(id => ({ tier: 'pro', geo: { city: 'Lund' }, id })))
    const options = { tables: { s: { rows, nested: true } }, mergeSchema: true }
    expect(await mesh.execute(UPSERT, options)).toMatchObject({ version: 1 })
    expect(await contents()).toEqual([
      { id: 1, geo: { country: 'NO', city: null }, tier: null },
      { id: 2, geo: { country: null, city: 'Lund' }, tier: 'pro' },
      { id: 3, geo: { country: null, city: 'Lund' }, tier: 'pro' },
    ])
  })

  test('WITH SCHEMA EVOLUTION adds only the assigned columns', async () => {
    const statement = 'merge with schema evolution into t using s using (id) when matched then update set'
    const rows = [{ id: 1, tier: 'pro', op: 'U' }]
    await run(`${PHONES}; ${statement} tier = s.tier`, rows)
    await expect(run(`${statement} typo = 1`, rows)).rejects.toThrow('t has no column "typo"')
    expect(await contents()).toEqual([{ id: 1, phone: '555', tier: 'pro' }])
  })
})
