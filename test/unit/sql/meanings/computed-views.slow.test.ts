import { beforeEach, describe, expect, test } from 'vitest'
import { useLocalTable } from '../../../support/sql/local-table.ts'

const { mesh, rows } = useLocalTable()

const IS_UPDATE = `_change_type = 'update_postimage'`

describe('changes without keys refuse update_postimage if all their commits both add and remove files', () => {
  const CHANGES = `table_changes('t', 1)`
  const through = (sql: string, condition = IS_UPDATE) =>
    mesh.sql(`from c where ${condition}`, { tables: { c: mesh.sql(sql) } }).collect()

  beforeEach(async () => {
    await mesh.execute('create table t as select 7 as id; update t set id = 8')
  })

  test.each<[string, () => Promise<unknown[]>]>([
    ['directly', () => rows(`from ${CHANGES} where ${IS_UPDATE}`)],
    ['in a stored view', () => rows(`create view v as from ${CHANGES}; from v where ${IS_UPDATE}`)],
    [
      'under another name',
      () => through(`select _change_type op from ${CHANGES}`, `op = 'update_postimage'`),
    ],
    [
      'in a list',
      () => through(`select list(_change_type) ops from ${CHANGES}`, `'update_postimage' in ops`),
    ],
    ['in a struct', () => through(`select c s from ${CHANGES} c`, `s.${IS_UPDATE}`)],
    ['after a PIVOT', () => through(`pivot ${CHANGES} on id using count(*) group by _change_type`)],
    [
      'across a widening',
      () =>
        rows(
          `alter table t alter column id type bigint; update t set id = 9; from ${CHANGES} where ${IS_UPDATE}`,
        ),
    ],
    [
      'in a loop',
      async () => {
        const batches = mesh.tableChanges('t', { checkpoint: 'c', startingVersion: 1 })
        const found = await Array.fromAsync(batches, ({ rows: changes }) =>
          mesh.sql(`from changes where ${IS_UPDATE}`, { tables: { changes } }).collect(),
        )
        return found.flat()
      },
    ],
  ])('%s', async (_name, run) => {
    await expect(run()).rejects.toThrow(`keys = ['id']`)
  })

  test('but not with keys, or if the type is left out', async () => {
    await mesh.execute('alter table t add column n int; update t set n = 1')
    expect(await rows(`select n from table_changes('t', 1, keys = ['id']) where ${IS_UPDATE}`)).toEqual([[1]])
    expect(await through(`select id::text as _change_type from ${CHANGES}`)).toEqual([])
  })
})

describe.each([
  ['only rewritten files', `table_changes('t', 1, 1)`],
  ['keys', `table_changes('t', 1, 1, keys = ['at'])`],
  ['a widening', `table_changes('t', 1)`],
])('Date values keep their meaning in changes with %s', (_name, changes) => {
  beforeEach(async () => {
    await mesh
      .sql('select 1 as id, "at" from given', {
        tables: { given: mesh.parallelize([{ at: new Date('2026-03-02T00:00Z') }]) },
      })
      .saveAsTable('t')
    await mesh.execute('update t set id = 2; alter table t alter column id type bigint; update t set id = 3')
  })

  test('as instants and as days, also in a copy', async () => {
    await mesh.sql(`from ${changes}`).saveAsTable('copy')
    for (const table of [changes, 'copy'])
      expect(
        await rows(`select distinct "at"::text, "at" = date '2026-03-02' from ${table}`, {
          timeZone: 'Asia/Tokyo',
        }),
      ).toEqual([['2026-03-02 09:00:00+09', true]])
  })
})

describe('a view that is computed, because its query has over 100 views, keeps', () => {
  const COMPUTED = `from outer_view where exists (${Array(100).fill('from one').join(' union all ')})`

  async function storedAsText(path: string, content: string): Promise<unknown[][]> {
    mesh.files.write(path, content)
    await mesh.execute(`create view one as select 1; create view inner_view as from '${path}';
      create view outer_view as from inner_view; create table t (code varchar); insert into t ${COMPUTED}`)
    return await rows('from t order by 1')
  }

  test('the text of numbers in a CSV file', async () => {
    expect(await storedAsText('/a.csv', 'code\n1.10\n')).toEqual([['1.10']])
  })

  test('the text of JSON strings among numbers', async () => {
    expect(await storedAsText('/a.json', '{"code":"yes"}\n{"code":5}\n')).toEqual([['5'], ['yes']])
  })
})
