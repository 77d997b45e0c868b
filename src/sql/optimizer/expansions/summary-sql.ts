import { literalList } from '../../duckdb/sql-text.ts'
import type { Column } from '../../../rdd/plan/fragment.ts'
import { sampleDeviation } from '../../planner/aggregates/moments.ts'
import {
  distinctCountOf,
  pointsOf,
  quartilesOf,
  ranksOf,
  sampleOf,
} from '../../planner/aggregates/sketches.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'

/**
 * The two phases of SUMMARIZE as SQL. Columns of one type share their partial columns and their merge formulas: with formulas
 * for each column, DuckDB takes seconds to plan the merge of a wide table.
 */
interface Summary {
  /** The columns as `partial` reads them. */
  values: Column[]
  partial: (from: string) => string
  merge: (from: string) => string
}

const NUMBER = /^(?:U?(?:TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|FLOAT|DOUBLE|DECIMAL\(\d+,\d+\))$/
const TEMPORAL = /^(?:DATE|TIME\w*(?: WITH TIME ZONE)?)$/
/**
 * DuckDB rounds their quartiles to integers. A HUGEINT list cannot be shuffled, and the t-digest uses doubles anyway.
 */
const ROUNDED = /^(?:HUGEINT|UBIGINT|DECIMAL)/

/** @throws NotDistributable */
export function summaryOf(columns: readonly Column[]): Summary {
  const values = columns.map(({ type }, at) => ({ name: `__v${at}`, type }))
  const types = [...new Set(columns.map(({ type }) => type))]
  const ordered = types.filter(type => NUMBER.test(type) || TEMPORAL.test(type))
  const odd = types.find(type => type === 'TIME WITH TIME ZONE' || type === 'TIME_NS')
  if (odd !== undefined) throw new NotDistributable(`it has a mean of ${odd}`)
  const hasNumber = types.some(type => NUMBER.test(type))

  const byRow = (cell: (value: Column) => string | false, alias: string): string =>
    `unnest([${values.map(each => cell(each) || 'NULL').join(', ')}]) AS ${alias}`
  const own = (prefix: string, type: string): string => prefix + types.indexOf(type)
  const byType = (some: readonly string[], prefix: string, cell: (value: Column) => string): string[] =>
    some.map(type => byRow(each => each.type === type && cell(each), own(prefix, type)))
  const partials = [
    `unnest(range(1, ${values.length + 1})) AS place, count(*) AS total`,
    byRow(({ name }) => `count(${name})`, 'n'),
    byRow(({ name }) => ranksOf(name), 'ranks'),
    byRow(({ name, type }) => NUMBER.test(type) && sampleDeviation(name).state, 'moments'),
    ...byType(types, 'min', ({ name }) => `min(${name})`),
    ...byType(types, 'max', ({ name }) => `max(${name})`),
    ...byType(ordered, 'sum', each => `sum(${summand(each)})`),
    ...byType(ordered, 'points', each => pointsOf(digested(each))),
  ]

  /** Picks the cell for the row's own type. The others are NULL. */
  const text = (some: readonly string[], cell: (type: string) => string): string =>
    some.length === 0 ? 'NULL' : `coalesce(${some.map(type => `(${cell(type)})::VARCHAR`).join(', ')})`
  const merged = [
    'place, sum(total)::BIGINT AS total, sum(n) AS filled',
    `${text(types, type => `min(${own('min', type)})`)} AS low`,
    `${text(types, type => `max(${own('max', type)})`)} AS high`,
    `${distinctCountOf('ranks')} AS estimate`,
    `${text(ordered, type => meanOf(type, prefix => own(prefix, type)))} AS mean`,
    ...(hasNumber ? [`${sampleDeviation('').merge('moments')} AS deviation`] : []),
    ...ordered.map(type => `${sampleOf('n', own('points', type))} AS ${own('sample', type)}`),
  ]
  const quartiles = ordered.map(type => `${quartilesOf(own('sample', type), 'filled')} AS ${own('q', type)}`)
  const quartile = (at: number): string =>
    text(ordered, type => {
      const it = `${own('q', type)}[${at}]`
      return ROUNDED.test(type) ? `TRY_CAST(${it} AS HUGEINT)` : it
    })
  const results = [
    `${literalList(columns.map(({ name }) => name))}[place] AS column_name`,
    `${literalList(columns.map(({ type }) => type))}[place] AS column_type`,
    'low AS min, high AS max, estimate AS approx_unique',
    `${ordered.length === 0 ? 'NULL' : 'mean'} AS avg, ${hasNumber ? 'deviation::VARCHAR' : 'NULL'} AS std`,
    `${quartile(1)} AS q25, ${quartile(2)} AS q50, ${quartile(3)} AS q75, total AS count`,
    '((1 - filled / nullif(total, 0)) * 100)::DECIMAL(9, 2) AS null_percentage',
  ]
  return {
    values,
    partial: from => `SELECT ${partials.join(', ')} FROM ${from}`,
    merge: from => {
      const groups = `SELECT ${merged.join(', ')} FROM ${from} GROUP BY place`
      return `SELECT ${results.join(', ')} FROM (SELECT ${['*', ...quartiles].join(', ')} FROM (${groups})) ORDER BY place`
    },
  }
}

/** Casts a column to the type of its quartiles. */
function digested({ name, type }: Column): string {
  if (ROUNDED.test(type)) return `${name}::HUGEINT::DOUBLE`
  if (type === 'FLOAT' || type === 'UHUGEINT') return `${name}::DOUBLE`
  return type.startsWith('TIMESTAMP_') ? `${name}::TIMESTAMP` : name
}

function typeOfMeanTime(type: string): string {
  return type === 'DATE' || type.startsWith('TIMESTAMP_') ? 'TIMESTAMP' : type
}

/** Times are summed as microseconds, with the infinities as the extreme values. */
function summand({ name, type }: Column): string {
  if (NUMBER.test(type)) return name
  if (type === 'TIME') return `epoch_us(${name})`
  const it = `${name}::${typeOfMeanTime(type)}`
  return `CASE WHEN isinf(${it}) THEN if(${it} > 'epoch', 1, -1) * 9223372036854775807 ELSE epoch_us(${it}) END`
}

/** DuckDB rounds a mean time half down. @param own Returns the name of a partial column. */
function meanOf(type: string, own: (prefix: string) => string): string {
  const [sum, count] = [`sum(${own('sum')})`, 'sum(n)']
  if (NUMBER.test(type)) return `${sum}::DOUBLE / ${count}`
  const micros = `(${sum} // ${count} + (${sum} % ${count} * 2 > ${count})::INTEGER)::BIGINT`
  if (type === 'TIME') return `TIME '00:00' + to_microseconds(${micros})`
  const wanted = typeOfMeanTime(type)
  const [min, max] = [`min(${own('min')})`, `max(${own('max')})`]
  // make_timestamp() cannot construct an infinity.
  return `CASE WHEN ${min} = ${max} THEN ${min}::${wanted} ELSE make_timestamp${wanted === 'TIMESTAMP' ? '' : 'tz'}(${micros}) END`
}
