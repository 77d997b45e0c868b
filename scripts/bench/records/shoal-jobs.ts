import type { Mesh, RDD } from '../../../src/index.ts'
import { historyWeight, sortedRun, weight, withGross, type PlacedOrder, type RecordJobName } from './jobs.ts'
import { castSql, DUCKDB, weightSql } from './record-sql.ts'
import { isNested, mappedColumns, SHAPES, type Customer, type Event } from './shapes.ts'
import { SMALL_PROGRAMS } from './small-programs.ts'
import { WIDE_PROGRAMS } from './wide-programs.ts'

export const TABLE = 'saved'

export interface ShoalOrder extends PlacedOrder {
  isByHand: boolean
}

/** The jobs as a user writes them, with inferred schemas. Those that save have no answer. */
export const SHOAL_JOBS: Record<RecordJobName, (mesh: Mesh, order: ShoalOrder) => Promise<number | void>> = {
  async 'sql-map-sql'(mesh, order) {
    const rows = queried(mesh, order).map(withGross)
    const columns = mappedColumns(order.shape)
    const options = schemaOptions(order)
    const isText = isNested(order.shape) && !options.nested
    const from = isText ? `(${castSql(columns, 'mapped')})` : 'mapped'
    const query = `select sum(${weightSql(DUCKDB, columns)}) as total from ${from}`
    const tables = { mapped: options.nested ? { rows, ...options } : rows }
    return Number((await mesh.sql(query, { tables }).first())['total'])
  },

  'sql-objects': (mesh, order) => queried(mesh, order).map(weight).sum(),

  'json-parquet': (mesh, order) =>
    events(mesh, order).map(withGross).saveAsParquet(order.output, schemaOptions(order)),

  'json-table': async (mesh, order) => {
    await events(mesh, order).map(withGross).saveAsTable(TABLE, schemaOptions(order))
  },

  'parquet-objects': (mesh, { inputs }) => mesh.parquet(inputs[0], { integers: 'number' }).map(weight).sum(),

  group: (mesh, order) =>
    events(mesh, order)
      .groupBy(event => event.customer)
      .map(([, history]) => historyWeight([...history]))
      .sum(),

  deduplicate: (mesh, order) =>
    events(mesh, order)
      .keyBy(event => event.id)
      .reduceByKey(first => first)
      .map(([, event]) => weight(event))
      .sum(),

  join: (mesh, order) =>
    events(mesh, order)
      .keyBy(event => event.customer)
      .join(mesh.jsonLines<Customer>(order.inputs[1]!).keyBy(({ customer }) => customer))
      .map(([, [event, { tier, name }]]) => weight(event) * tier + name.length)
      .sum(),

  async sort(mesh, order) {
    const runs = await events(mesh, order)
      .sortBy(event => event.created)
      .mapPartitions(sorted => [sortedRun(sorted)])
      .collect()
    let rowsBefore = 0
    let answer = 0
    for (const { count, sum, byRank } of runs) {
      answer += rowsBefore * sum + byRank
      rowsBefore += count
    }
    return answer
  },

  'array-keys': (mesh, order) =>
    events(mesh, order)
      .map((event): [string[], number] => [[event.customer, event.kind], Math.floor(event.amount)])
      .reduceByKey((a, b) => a + b)
      .map(([, total]) => total % 1_000)
      .sum(),

  'csv-in'(mesh, { shape, inputs }) {
    const numbers = Object.entries(SHAPES[shape].columns).filter(([, type]) => type !== 'VARCHAR')
    const types = Object.fromEntries(numbers.map(([name]) => [name, 'number' as const]))
    return mesh.csv(inputs[0], { header: true, types }).map(weight).sum()
  },

  'csv-out': (mesh, order) => events(mesh, order).map(withGross).saveAsCsv(order.output, { header: true }),

  'filter-sum': (mesh, order) =>
    events(mesh, order)
      .filter(event => event.kind === 'purchase')
      .map(event => event.amount)
      .sum(),

  ...WIDE_PROGRAMS,
  ...SMALL_PROGRAMS,
}

function events(mesh: Mesh, { inputs }: ShoalOrder): RDD<Event> {
  return mesh.jsonLines<Event>(inputs[0])
}

function queried(mesh: Mesh, { inputs }: ShoalOrder): RDD<Event> {
  return mesh.sql<Event>(`select * from '${inputs[0]}'`, { integers: 'number' })
}

function schemaOptions({ shape }: ShoalOrder): { nested?: true } {
  return isNested(shape) ? { nested: true } : {}
}
