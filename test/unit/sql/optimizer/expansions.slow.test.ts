import { expect, test } from 'vitest'
import { measurements } from '../../../support/sql/measurements.ts'
import * as random from '../../../support/sql/random-groups.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { runs } from '../../../support/seeds.ts'
import { allowFallback } from '../../../support/sql/fallbacks.ts'

const { mesh, checked, rows } = measurements()

test.for([
  ['expand-stars', random.stars],
  ['union-by-position', random.unionsByName],
  ['pivot-cells-first', random.pivots],
  ['summarize-in-parts', random.summaries],
  ['an inner result', random.nullColumns],
] as const)(
  'random SELECTs planned with %s match single-node DuckDB',
  { timeout: 120_000 },
  async ([rule, select]) => {
    // Some of these pivot an empty table, or aggregate an untyped NULL.
    if (rule === 'pivot-cells-first') allowFallback('PIVOT')
    if (rule === 'an inner result') allowFallback('would change their types')
    await checkRule({ rule, select, seeds: runs(1, 30) })
  },
)

test.for([
  [
    /expand-stars/,
    `select kind, max(greatest(*columns('^(id|n)$'))) as most, count(distinct columns('^s')) from m group by 1`,
  ],
  [/by key \(3 tasks\): PIVOT/, `pivot m on kind using sum(n), count(*) as c group by site order by site`],
  [
    /values of a PIVOT[^]*values of a PIVOT/,
    `pivot (pivot (select site, kind, day, n from m) on kind using sum(n)) on site using max(a) group by day`,
  ],
  [
    /pivot-cells-first/,
    `from (select site, kind, n from m) pivot (avg(n) for site in (0, 1 as one, 99) kind in ('a'))`,
  ],
  [
    /pivot-cells-first/,
    `pivot (select site, kind, n from m) on kind using count(*) filter (n > 0 and site = 1) as c, sum(n) filter (n < 9) as s group by site`,
  ],
  [
    /in place \(3 tasks\): partial groups of m/,
    `select name, sum(value) from (unpivot m on n, site) group by 1`,
  ],
  [
    /partial groups of m/,
    `with w as (select n, null as z from m group by n) select count(*), max(coalesce(b.z, 'text')) from w a join w b using (n)`,
  ],
  [
    /partial summaries/,
    `select * exclude (std) from (summarize select day, ts, ts::time as t, ts::timestamptz as z, [n] as l, if(id = 3, 'infinity', day) as d from m where id % 20 = 3)`,
  ],
  [/partial summaries/, `summarize select kind, kind from m`],
  [/partial summaries/, `summarize select kind, null::int as note from m`],
] as const)('the plan matches %s and the result is correct: %s', async ([steps, sql]) => {
  expect(await checked(sql)).toMatch(steps)
})

test('SUMMARIZE approximates the quartiles closely, and its other figures match single-node DuckDB', async () => {
  const source = `select id, n, exp(n / 50) as skewed, ts from m`
  await checked(`select * exclude ("avg", std, q25, q50, q75), std::double from (summarize ${source})`)
  const summary = mesh.sql(`summarize ${source}`, { tuning: WAYS['in place'] })
  for (const { column_name: name, q25, q50, q75 } of await summary.collect()) {
    const shares = [q25, q50, q75].map(
      value => `count_if(${String(name)} <= '${String(value)}') / count(${String(name)})`,
    )
    const [found] = await rows(`select ${shares.join(', ')} from (${source})`)
    expect(found!.map(Number)).toEqual([0.25, 0.5, 0.75].map(share => expect.closeTo(share, 2)))
  }
  expect(await summary.take(1)).toMatchObject([{ column_name: 'id' }])
})

test('a PIVOT without values, or with an unknown column, runs without being rewritten', async () => {
  allowFallback('PIVOT')
  const tuning = WAYS['by key']
  const none = mesh.sql(
    `pivot (select site, null::varchar as kind from m where id < 1) on kind group by site`,
    { tuning },
  )
  expect(await none.collect()).toEqual([{ site: 0 }])
  await expect(mesh.sql(`pivot m on nothing using sum(n)`, { tuning }).collect()).rejects.toThrow(
    /"nothing" not found/,
  )
})
