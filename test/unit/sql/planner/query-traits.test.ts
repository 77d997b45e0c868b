import { expect, test } from 'vitest'
import { PART_NUMBER, type QueryTraits } from '../../../../src/rdd/plan/fragment.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { guessedTraits } from '../../../../src/sql/duckdb/guessed-traits.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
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
