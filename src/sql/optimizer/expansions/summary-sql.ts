import {
  FLOAT,
  HUGEINT,
  isDateOrTimestamp,
  isNumeric,
  TIME,
  TIMESTAMP,
  UBIGINT,
  UHUGEINT,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { literalList } from '../../duckdb/sql-text.ts'
import { meanOf } from '../../planner/aggregates/merge-formulas.ts'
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
  values: TypedColumn[]
  partial: (from: string) => string
  merge: (from: string) => string
}

/** @throws NotDistributable */
export function summaryOf(columns: readonly TypedColumn[]): Summary {
  const values = columns.map(({ type }, at) => ({ name: `__v${at}`, type }))
  const byName = new Map(columns.map(({ type }) => [sqlName(type), type]))
  const types = [...byName.values()]
  const ordered = types.filter(type => isNumeric(type) || isDateOrTimestamp(type) || type.kind === 'time')
  const unmergeable = types.find(
    type => type.kind === 'timetz' || (type.kind === 'time' && type.unit === 'ns'),
  )
  if (unmergeable !== undefined)
    throw new NotDistributable(`a mean of ${sqlName(unmergeable)} has no formula`)
  const hasNumber = types.some(isNumeric)

  const byRow = (cell: (value: TypedColumn) => string | false, alias: string): string =>
    `unnest([${values.map(each => cell(each) || 'NULL').join(', ')}]) AS ${alias}`
  const partialName = (prefix: string, type: DataType): string => prefix + types.indexOf(type)
  const byType = (
    some: readonly DataType[],
    prefix: string,
    cell: (value: TypedColumn) => string,
  ): string[] =>
    some.map(type => byRow(each => isSameType(each.type, type) && cell(each), partialName(prefix, type)))
  const partials = [
    `unnest(range(1, ${values.length + 1})) AS place, count(*) AS total`,
    byRow(({ name }) => `count(${name})`, 'n'),
    byRow(({ name }) => ranksOf(name), 'ranks'),
    byRow(({ name, type }) => isNumeric(type) && sampleDeviation(name).state, 'moments'),
    ...byType(types, 'min', ({ name }) => `min(${name})`),
    ...byType(types, 'max', ({ name }) => `max(${name})`),
    ...byType(ordered, 'sum', each => `sum(${summand(each)})`),
    ...byType(ordered, 'points', each => pointsOf(digested(each))),
  ]

  /** Picks the cell for the row's own type. The others are NULL. */
  const text = (some: readonly DataType[], cell: (type: DataType) => string): string =>
    some.length === 0 ? 'NULL' : `coalesce(${some.map(type => `(${cell(type)})::VARCHAR`).join(', ')})`
  const merged = [
    'place, sum(total)::BIGINT AS total, sum(n) AS filled',
    `${text(types, type => `min(${partialName('min', type)})`)} AS low`,
    `${text(types, type => `max(${partialName('max', type)})`)} AS high`,
    `${distinctCountOf('ranks')} AS estimate`,
    `${text(ordered, type => meanFor(type, prefix => partialName(prefix, type)))} AS mean`,
    ...(hasNumber ? [`${sampleDeviation('').merge('moments')} AS deviation`] : []),
    ...ordered.map(type => `${sampleOf('n', partialName('points', type))} AS ${partialName('sample', type)}`),
  ]
  const quartiles = ordered.map(
    type => `${quartilesOf(partialName('sample', type), 'filled')} AS ${partialName('q', type)}`,
  )
  const quartile = (at: number): string =>
    text(ordered, type => {
      const it = `${partialName('q', type)}[${at}]`
      return hasIntegerQuartiles(type) ? `TRY_CAST(${it} AS HUGEINT)` : it
    })
  const results = [
    `${literalList(columns.map(({ name }) => name))}[place] AS column_name`,
    `${literalList(columns.map(({ type }) => sqlName(type)))}[place] AS column_type`,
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

/** DuckDB rounds their quartiles to integers. A HUGEINT list cannot be shuffled, and the t-digest uses doubles anyway. */
function hasIntegerQuartiles(type: DataType): boolean {
  return isSameType(type, HUGEINT) || isSameType(type, UBIGINT)
}

/** Casts a column to the type of its quartiles. */
function digested({ name, type }: TypedColumn): string {
  if (hasIntegerQuartiles(type)) return `${name}::HUGEINT::DOUBLE`
  if (isSameType(type, FLOAT) || isSameType(type, UHUGEINT)) return `${name}::DOUBLE`
  return type.kind === 'timestamp' ? `${name}::TIMESTAMP` : name
}

function typeOfMeanTime(type: DataType): DataType {
  return type.kind === 'date' || type.kind === 'timestamp' ? TIMESTAMP : type
}

/** Times are summed as microseconds. */
function summand({ name, type }: TypedColumn): string {
  return isNumeric(type) ? name : `epoch_us(${name}::${sqlName(typeOfMeanTime(type))})`
}

/** DuckDB rounds a mean time half down. @param partialName Returns the name of a partial column. */
function meanFor(type: DataType, partialName: (prefix: string) => string): string {
  const sum = `sum(${partialName('sum')})`
  const count = 'sum(n)'
  if (isNumeric(type)) return meanOf(sum, count)
  const micros = `(${sum} // ${count} + (${sum} % ${count} * 2 > ${count})::INTEGER)::BIGINT`
  if (isSameType(type, TIME)) return `TIME '00:00' + to_microseconds(${micros})`
  const wanted = typeOfMeanTime(type)
  const min = `min(${partialName('min')})`
  const max = `max(${partialName('max')})`
  const make = wanted.kind === 'timestamp' ? 'make_timestamp' : 'make_timestamptz'
  const infinite = `CASE WHEN isfinite(${min}) THEN ${max} WHEN isfinite(${max}) OR ${min} = ${max} THEN ${min} END`
  return `CASE WHEN isinf(${min}) OR isinf(${max}) THEN (${infinite})::${sqlName(wanted)} ELSE ${make}(${micros}) END`
}
