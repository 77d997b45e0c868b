import { literal } from '../../../src/sql/duckdb/sql-text.ts'
import {
  CHOSEN_DAY,
  RECORD_JOBS,
  TABLE_OF_DAYS,
  type Input,
  type PlacedOrder,
  type RecordJobName,
} from './jobs.ts'
import { CUSTOMER, mappedColumns, SHAPES, type Columns, type ColumnType } from './shapes.ts'

/** Where the SQL of DuckDB and of Spark differ. */
export interface Dialect {
  typeName(type: ColumnType): string
  /** The sum of a term over the items of a list, which the term calls `item`. */
  listSum(list: string, term: string): string
  view(name: string, input: Input, path: string, columns: Columns): string
  save(query: string, format: 'parquet' | 'csv', folder: string): string
}

export const DUCKDB: Dialect = {
  typeName(type) {
    if (typeof type === 'string') return type
    return 'list' in type ? `${DUCKDB.typeName(type.list)}[]` : `struct(${fieldList(DUCKDB, type.struct)})`
  },
  listSum: (list, term) => `cast(list_sum(list_transform(${list}, lambda item: ${term})) as bigint)`,
  view(name, input, path, columns) {
    const types = Object.entries(columns).map(([column, type]) => `${column}: '${DUCKDB.typeName(type)}'`)
    const typed = `${literal(path)}, columns = {${types.join(', ')}}`
    const readers = {
      jsonl: `read_ndjson(${typed})`,
      csv: `read_csv(${typed}, header = true, auto_detect = false)`,
      parquet: `read_parquet(${literal(input === TABLE_OF_DAYS ? `${path}/*/*.parquet` : path)})`,
    }
    return `create or replace temporary view ${name} as from ${readers[FORMATS[input]]}`
  },
  save: (query, format, folder) =>
    `copy (${query}) to ${literal(folder)} (format ${format}, per_thread_output)`,
}

export const SPARK: Dialect = {
  typeName(type) {
    if (typeof type === 'string') return type === 'VARCHAR' ? 'string' : type
    return 'list' in type ? `array<${SPARK.typeName(type.list)}>` : `struct<${fieldList(SPARK, type.struct)}>`
  },
  listSum: (list, term) => `aggregate(${list}, 0L, (total, item) -> total + ${term})`,
  view(name, input, path, columns) {
    const format = FORMATS[input] === 'jsonl' ? 'json' : FORMATS[input]
    const source = `using ${format} options (path ${literal(path)}, header true)`
    return `create or replace temporary view ${name} (${fieldList(SPARK, columns)}) ${source}`
  },
  save: (query, format, folder) =>
    `insert overwrite directory ${literal(folder)} using ${format} options (header true) ${query}`,
}

const FORMATS = {
  'events.jsonl': 'jsonl',
  'events.parquet': 'parquet',
  'events.csv': 'csv',
  'customers.jsonl': 'jsonl',
  [TABLE_OF_DAYS]: 'parquet',
} as const satisfies Record<Input, string>

function fieldList(dialect: Dialect, columns: Columns): string {
  return Object.entries(columns)
    .map(([name, type]) => `${name} ${dialect.typeName(type)}`)
    .join(', ')
}

/** `weight` of a row with these columns. @param prefix Qualifies their names. */
export function weightSql(dialect: Dialect, columns: Columns, prefix = ''): string {
  const termOf = (value: string, type: ColumnType): string => {
    if (type === 'VARCHAR') return `length(${value})`
    if (type === 'BIGINT') return `cast(${value} as bigint) % 1000`
    if (type === 'DOUBLE') return `cast(floor(${value}) as bigint) % 1000`
    if ('struct' in type) return weightSql(dialect, type.struct, `${value}.`)
    return dialect.listSum(value, termOf('item', type.list))
  }
  return Object.entries(columns)
    .map(([name, type]) => `coalesce(${termOf(prefix + name, type)}, 0)`)
    .join(' + ')
}

/** The rows of `from` with the given types. Nested columns may be JSON text there, as Shoal 0.3.0 stores them. */
export function castSql(columns: Columns, from: string): string {
  const casts = Object.entries(columns).map(
    ([name, type]) =>
      `${name}${typeof type === 'string' ? '' : '::json'}::${DUCKDB.typeName(type)} as ${name}`,
  )
  return `select ${casts.join(', ')} from ${from}`
}

/** A job in SQL alone. The last statement saves the files, or gives the answer. */
export function statementsOf(dialect: Dialect, { job, shape, inputs, output }: PlacedOrder): string[] {
  const { columns } = SHAPES[shape]
  const views = RECORD_JOBS[job].inputs.map((input, at) =>
    input === 'customers.jsonl'
      ? dialect.view('customers', input, inputs[at]!, CUSTOMER)
      : dialect.view(input === TABLE_OF_DAYS ? input : 'events', input, inputs[at]!, columns),
  )
  const weight = weightSql(dialect, columns)
  const mapped = 'select *, amount * 1.25e0 as gross from events'
  const scan = `select sum(${weight}) from events`
  const ranked = (window: string): string =>
    `(select ${weight} as weight, row_number() over (${window}) as place from events)`
  const amounts = 'select sum(floor(amount))'
  const latest = `${amounts} from (select max_by(amount, created) as amount from events group by id)`
  const queries: Partial<Record<RecordJobName, string>> = {
    'sql-map-sql': `select sum(${weightSql(dialect, mappedColumns(shape))}) from (${mapped})`,
    'sql-objects': scan,
    'json-parquet': dialect.save(mapped, 'parquet', output),
    'parquet-objects': scan,
    group: `select sum(place * weight) from ${ranked('partition by customer order by created')}`,
    deduplicate: `select sum(${weight}) from (select distinct * from events)`,
    join: `select sum((${weight}) * tier + length(name)) from events join customers using (customer)`,
    sort: `select sum(place * (weight % 100)) from ${ranked('order by created')}`,
    'array-keys': `select sum(total % 1000) from
      (select sum(cast(floor(amount) as bigint)) as total from events group by customer, kind)`,
    'csv-in': scan,
    'csv-out': dialect.save(mapped, 'csv', output),
    'filter-sum': `select sum(amount) from events where kind = 'purchase'`,
    'wide-sum': `${amounts} from events where kind = 'purchase'`,
    'wide-distinct': `select count(distinct customer) from (${mapped}) where gross > 1000`,
    'wide-latest': latest,
    'wide-join': 'select sum(floor(amount) * tier) from events join customers using (customer)',
    'wide-group': `select sum(place * floor(amount)) from
      (select amount, row_number() over (partition by customer order by created) as place from events)`,
    'wide-day': `${amounts} from ${TABLE_OF_DAYS} where day = '${CHOSEN_DAY}' and kind = 'purchase'`,
    'wide-csv': latest,
    'wide-json': latest,
  }
  const query = queries[job]
  if (query === undefined) throw new Error(`${job} has no counterpart in SQL`)
  return [...views, query]
}
