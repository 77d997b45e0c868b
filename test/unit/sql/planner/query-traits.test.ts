import { expect, test, vi } from 'vitest'
import { PART_NUMBER, type QueryTraits } from '../../../../src/rdd/plan/fragment.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { guessedTraits } from '../../../../src/sql/duckdb/guessed-traits.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { Binder } from '../../../../src/sql/parser/binder.ts'
import { traitsOf } from '../../../../src/sql/planner/steps/query-traits.ts'

const NONE: QueryTraits = {
  readsPartNumber: false,
  callsMax: false,
  hasPivotFilter: false,
  hasWindow: false,
  hasJoin: false,
  holistic: [],
}

test.for<[string, Partial<QueryTraits>]>([
  [`select ${PART_NUMBER}`, { readsPartNumber: true }],
  ['select (select "MAX"(x) from t)', { callsMax: true }],
  [`from t pivot (count(n) filter (n = 3) for k in ('x'))`, { hasPivotFilter: true }],
  [`from t pivot (count(n) for k in ('x'))`, {}],
  [
    'select median(x) over () from a join b using (k)',
    { hasWindow: true, hasJoin: true, holistic: ['median'] },
  ],
  ['select list(x), list(y), mode(x) from t', { holistic: ['list', 'mode'] }],
  ['select list_reduce(list(x), lambda a, b: a + b) from t', {}],
])('plans with and without traits agree on %s', async ([sql, traits], { signal }) => {
  await using database = await Database.open({ signal })
  expect(traitsOf((await new Binder(database).parse(sql))!)).toEqual({ ...NONE, ...traits })
  expect(guessedTraits(sql)).toEqual({ ...NONE, ...traits })
})

test('words in a string do not change the settings of any step', async () => {
  const mesh = createLocal({ files: { '/v.csv': 'k\nx\ny\n' } })
  using set = vi.spyOn(Database.prototype, 'set')
  const sql = `select count(*) || ' pivot filter' as n from '/v.csv' where k <> 'pivot filter'`
  expect(await mesh.sql(sql, { tuning: { wholeBytes: 0, parts: 2 } }).collect()).toEqual([
    { n: '2 pivot filter' },
  ])
  expect(set).toHaveBeenCalledWith('pivot_filter_threshold', '20')
  expect(set).not.toHaveBeenCalledWith('pivot_filter_threshold', '0')
})
