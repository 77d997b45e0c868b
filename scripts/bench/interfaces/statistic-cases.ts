import type { DataFrame } from '../../../src/index.ts'
import { from, on, type Cases } from './case.ts'
import * as the from './row-inputs.ts'

const frame = from(the.table, (name, { mesh }) => mesh.read.table(name))

/** A case of a DataFrame, and as its baseline the query that a user would write for the same result. */
function besideSql(
  name: string,
  work: (rows: DataFrame) => unknown,
  query: (table: string) => string,
): Cases {
  const baseline = `Mesh.sql: as ${name.replace(/^.*[. ]/, '')}`
  return {
    [baseline]: on(the.table, (table, { mesh }) => mesh.sql(query(table)).collect()),
    [name]: on(frame, work, baseline),
  }
}

const summaryOf = (x: string): string =>
  `count(${x}), avg(${x}), stddev(${x}), min(${x}), quantile_disc(${x}, [0.25, 0.5, 0.75]), max(${x})`

export const STATISTIC_CASES: Cases = {
  ...besideSql(
    'DataFrame.corr',
    rows => rows.corr('id', 'amount'),
    table => `select corr(id, amount) from ${table}`,
  ),
  ...besideSql(
    'DataFrame.cov',
    rows => rows.cov('id', 'amount'),
    table => `select covar_samp(id, amount) from ${table}`,
  ),
  ...besideSql(
    'DataFrame.approxQuantile',
    rows => rows.approxQuantile('amount', [0.25, 0.5, 0.75]),
    table => `select quantile_disc(amount, [0.25, 0.5, 0.75]) from ${table}`,
  ),
  ...besideSql(
    'DataFrame.crosstab',
    async rows =>
      (await rows.withColumns(e => ({ digit: e.id.mod(10) })).crosstab('shop', 'digit')).collect(),
    table => `pivot (select shop, id % 10 as digit from ${table}) on digit using count(*) group by shop`,
  ),
  ...besideSql(
    'FrameReader.table: summary',
    rows => rows.select('id', 'amount').summary().collect(),
    table => `select ${summaryOf('id')}, ${summaryOf('amount')} from ${table}`,
  ),
  ...besideSql(
    'FrameReader.table: moments',
    rows =>
      rows
        .groupBy('shop')
        .agg(e => ({
          v: e.amount.variance(),
          s: e.amount.skewness(),
          k: e.amount.kurtosis(),
          r: e.amount.corr(e.id),
        }))
        .collect(),
    table =>
      `select shop, variance(amount), skewness(amount), kurtosis_pop(amount), corr(amount, id) from ${table} group by 1`,
  ),

  'FrameReader.table: sample': on(frame, rows => rows.sample(0.8, 7).count()),
  'FrameReader.table: randomSplit': on(
    frame,
    rows => rows.randomSplit([0.8, 0.2], 7)[0].count(),
    'FrameReader.table: sample',
  ),
  'FrameReader.table: sampleBy': on(
    frame,
    rows => rows.sampleBy('shop', { 'shop 1': 1, 'shop 2': 0.5 }, 7).count(),
    'FrameReader.table: sample',
  ),
}
