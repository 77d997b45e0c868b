import { expect, test } from 'vitest'
import { measurements } from '../../../support/sql/measurements.ts'
import {
  distinctAggregates,
  groupingSets,
  plainGroups,
  statistics,
} from '../../../support/sql/random-groups.ts'
import { checkRule } from '../../../support/sql/rule-check.ts'
import { runs } from '../../../support/seeds.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const { mesh, checked } = measurements()
const IN_PLACE = WAYS['in place']

test('a constant has no variance, and correlates with nothing', async () => {
  const sql = `select stddev(same) as s, var_pop(same + 1e9) as v, corr(same, id) as c from m`
  expect(await mesh.sql(sql, { tuning: IN_PLACE }).collect()).toEqual([{ s: 0, v: 0, c: NaN }])
})

test('two-column statistics are merged from partial results, also for one row, no rows or a constant', async () => {
  const names = 'avgx avgy count intercept r2 slope sxx sxy syy'.split(' ').map(name => `regr_${name}`)
  const calls = [...names, 'corr', 'covar_pop', 'covar_samp'].map(name => `${name}(y, x)`)
  const rows = `select least(id, 2) + (id > 2500)::integer + (id > 2800)::integer as g,
    case when g = 3 then same when id > 0 then n end as x, if(g = 4, same, site) as y from m`
  const steps = await checked(`select g, ${calls.join(', ')} from (${rows}) group by g`, IN_PLACE)
  expect(steps).toMatch(/^1. \[.*] in place \(3 tasks\): partial groups/)
})

test('corr and covar_samp keep their precision for values far from zero', async () => {
  await checked(`select round(corr(far, id % 5 + site), 6), round(covar_samp(far, far), 6) from m`, IN_PLACE)
})

test('approx_count_distinct merged from partial results matches single-node DuckDB', async () => {
  const sql = `select kind, approx_count_distinct(ts), approx_count_distinct(site) filter (id < 0) from m group by 1`
  expect(await checked(sql, IN_PLACE)).toMatch(/^1. \[.*] in place \(3 tasks\): partial groups/)
})

const SETS = /by key \(3 tasks\): partial groups of grouping sets.*\n.*by key \(3 tasks\): groups/
const VALUES = /by key \(3 tasks\): partial groups of distinct values/
const SHAPES = [
  [SETS, `select site, kind, grouping(kind), avg(n), stddev(n) from m group by rollup (site, kind)`],
  [VALUES, `select count(distinct n), count(distinct (site, kind)) filter (n > 900), sum(n) from m`],
  [SETS, `select site, kind, count(*) c from m group by cube (1, 2) having c > 60 and grouping(site) = 0`],
  [SETS, `select site, day, approx_count_distinct(n) from m group by grouping sets (site, day, ())`],
  [VALUES, `select site, count(distinct site), count(distinct n) from m group by rollup (site)`],
  [VALUES, `select kind, sum(distinct price), avg(distinct n), corr(n, id) from m group by kind`],
  [/merge \(1 task\): groups/, `select site, count(*) from m where id < 0 group by rollup (site)`],
  [SETS, `select site, kind, count(*) from m group by rollup (site), rollup (site, kind)`],
  [SETS, `select n, grouping(n), count(*) from m group by grouping sets (n, n)`],
  [VALUES, `select count(distinct n), count(distinct 1), sum(distinct 2) filter (n < 0) from m`],
  [/values to aggregate/, `select kind, count(distinct (site, n)), mode(same) from m group by kind`],
  [/partial groups of m/, `select kind, sem(n), geomean(n + 1), weighted_avg(n, price) from m group by kind`],
  [/values to aggregate/, `select site, median(n), count(distinct n) from m group by rollup (site)`],
] as const

test.for(SHAPES)('the plan matches %s and the result is correct: %s', async ([steps, sql]) => {
  expect(await checked(sql)).toMatch(steps)
})

test.for([
  ['grouping sets', groupingSets],
  ['distinct values', distinctAggregates],
  ['partial groups', statistics],
] as const)(
  'random SELECTs with %s match single-node DuckDB',
  { timeout: 120_000 },
  async ([rule, select]) => {
    await checkRule({ rule, select })
  },
)

const BY_FILTER = { ...IN_PLACE, groupsByFilter: true }
const BY_VALUE = /by key \(3 tasks\): partial groups of m by n, without a shuffle/
const UNFILTERED = /^1. \[.*] in place \(3 tasks\): partial groups of m/

test.for([
  [
    /^1. \[.*] by key \(3 tasks\): m by site, kind, without a shuffle$/,
    'select site, kind, median(n) from m group by all',
  ],
  [/m by site, without/, 'select site, kind, count(distinct n) from m group by site, rollup (kind)'],
  [/m by day, without/, `select d, list(id) from (select day as d, id from m where n > 9) group by d`],
  [BY_VALUE, 'select count(distinct n), avg(distinct n) filter (id > 9), stddev(id) from m'],
  [BY_VALUE, 'select site % 3 as s, sum(distinct n) from m where s > 0 group by s having count(*) > 1'],
  [UNFILTERED, 'select site, count(distinct n) from m group by rollup (site)'],
  [UNFILTERED, 'select count(distinct n), count(distinct id) from m'],
  [UNFILTERED, 'select count(distinct n), count(distinct n // 2) from m'],
  [UNFILTERED, 'select site, rank() over (order by sum(n)) from m group by site'],
] as const)('with a filter where it is valid, the plan matches %s: %s', async ([steps, sql]) => {
  expect(await checked(sql, BY_FILTER)).toMatch(steps)
})

test('random groups that a filter divides match single-node DuckDB', { timeout: 120_000 }, async () => {
  const tuning = { groupsByFilter: true, ranges: false }
  await checkRule({ rule: 'without a shuffle', select: plainGroups, seeds: runs(10, 100), tuning })
})
