import { expectTypeOf, test } from 'vitest'
import type { createLocal, Mesh, Pair, RDD, ShoalContext, Table } from '../../src/index.ts'

/** The compiler checks these. No job runs. */

declare const mesh: ShoalContext

function claim(name: string, _types: () => void): void {
  test(name, () => {})
}

interface Sale {
  shop: 'north' | 'south' | null
  units: number
}

claim('ShoalContext covers both contexts, with the same signatures', () => {
  expectTypeOf<ReturnType<typeof createLocal>>().toExtend<ShoalContext>()
  expectTypeOf<Mesh>().toExtend<ShoalContext>()
  expectTypeOf(mesh.fs).toHaveProperty('put').toEqualTypeOf<Mesh['fs']['put']>()
  expectTypeOf(mesh.fs).not.toHaveProperty('setReplication')
})

claim('tuples stay tuples when they are combined by key', () => {
  const pairs = mesh.range(3).keyBy(String)
  const counted = pairs.mapValues(n => [n, 1])
  type Sums = RDD<Pair<string, [number, number]>>
  expectTypeOf(counted.reduceByKey((a, b) => [a[0] + b[0], a[1] + b[1]])).toEqualTypeOf<Sums>()
  expectTypeOf(counted.foldByKey([0, 0], ([a, n], [b, m]) => [a + b, n + m])).toEqualTypeOf<Sums>()
  pairs.flatMapValues(n => [[n, 1]]).reduceByKey((a, b) => [a[0] + b[0], a[1] + b[1]])
  pairs.mapValues(n => [n, 1, 'a']).reduceByKey((a, b) => [a[0] + b[0], a[1] + b[1], a[2]])
  pairs.join(pairs).reduceByKey((a, b) => [a[0] + b[0], a[1] + b[1]])
  const zero: [number, number] = [0, 0]
  expectTypeOf(
    pairs.aggregateByKey(
      zero,
      (a, n) => [a[0] + n, a[1] + 1],
      (a, b) => [a[0] + b[0], a[1] + b[1]],
    ),
  ).toEqualTypeOf<Sums>()
  const aggregated = () =>
    pairs.values().aggregate(
      zero,
      (a, n) => [a[0] + n, a[1] + 1],
      (a, b) => [a[0] + b[0], a[1] + b[1]],
    )
  expectTypeOf(aggregated).returns.resolves.toEqualTypeOf(zero)
  counted.combineByKey(
    v => v,
    (a, b) => [a[0] + b[0], 1],
    (a, b) => [a[0], b[1]],
  )
  const locally = () => counted.reduceByKeyLocally((a, b) => [a[0] + b[0], a[1] + b[1]])
  expectTypeOf(locally).returns.resolves.toEqualTypeOf<Map<string, [number, number]>>()
  const total = () => counted.values().fold([0, 0], (a, b) => [a[0] + b[0], a[1] + b[1]])
  expectTypeOf(total).returns.resolves.toEqualTypeOf<[number, number]>()
  // @ts-expect-error the count is missing
  counted.reduceByKey((a, b) => [a[0] + b[0]])
})

claim('lists and values of any type are still combined by key', () => {
  const lists = mesh.range(3).keyBy(String).groupByKey()
  expectTypeOf(lists.reduceByKey((a, b) => [...a, ...b])).toEqualTypeOf(lists)
  expectTypeOf(lists.foldByKey([], (a, b) => a.concat(b))).toEqualTypeOf(lists)
  const first = <K, V>(pairs: RDD<Pair<K, V>>) => pairs.reduceByKey(a => a)
  expectTypeOf(first(lists)).toEqualTypeOf(lists)
  const unknowns: RDD<Pair<string, unknown>> = lists
  expectTypeOf(unknowns.reduceByKey(a => a)).toEqualTypeOf(unknowns)
  const numbers = lists.flatMapValues(list => list)
  expectTypeOf(
    numbers.combineByKey(
      n => [n],
      (a, n) => [...a, n],
      (a, b) => [...a, ...b],
    ),
  ).toEqualTypeOf(lists)
  expectTypeOf(
    numbers.aggregateByKey(
      [0, 0],
      (a, n) => [n, a.length],
      (_, b) => b,
    ),
  ).toEqualTypeOf(lists)
  expectTypeOf(
    numbers.combineByKey(
      n => [n],
      (a: number[], n: number) => [...a, n],
      (a: number[], b: number[]) => [...a, ...b],
    ),
  ).toEqualTypeOf(lists)
})

claim('csv() takes a row type, or the names of columns', () => {
  expectTypeOf(mesh.csv<Sale>('/a', { header: true, types: true })).toEqualTypeOf<RDD<Sale>>()
  expectTypeOf(mesh.csv<Sale>('/a', { columns: ['shop', 'units'] })).toEqualTypeOf<RDD<Sale>>()
  expectTypeOf(mesh.csv<[string, number]>('/a', { types: true })).toEqualTypeOf<RDD<[string, number]>>()
  expectTypeOf(mesh.csv('/a', { columns: ['shop'] }).map(row => row.shop)).toEqualTypeOf<RDD<string>>()
  expectTypeOf(mesh.csv('/a', { header: true })).toEqualTypeOf<RDD<Record<string, string>>>()
  expectTypeOf(mesh.csv('/a')).toEqualTypeOf<RDD<string[]>>()
})

claim('a reader can be chosen at run time', () => {
  for (const format of ['csv', 'jsonLines', 'parquet'] as const)
    void mesh[format]('/a', { folderColumns: true }).count()
  for (const format of ['textFile', 'csv', 'parquet'] as const) void mesh[format]('/a').count()
})

claim('the columns option alone determines the row type of a query or a table', () => {
  const rows = mesh.sql('from t', { columns: { n: 'number', day: 'date', tags: 'array', geo: 'object' } })
  expectTypeOf(rows.map(row => [row.n + 1, row.day])).toEqualTypeOf<RDD<[number, Date]>>()
  const ids = mesh.table('t', { version: 1, columns: { id: 'bigint' } }).map(row => row.id)
  expectTypeOf(ids).toEqualTypeOf<RDD<bigint>>()

  // These compiled while all rows were records of unknown values.
  const untyped: Table = rows
  const name: string = 'n'
  rows.map(row => [row[name], row.tags as string[], row.geo as Sale, row.n === null, row.n as number | null])
  const sales: Table<Sale> = mesh.sql('from t', { columns: { shop: 'string', units: 'number' } })
  untyped.union(sales, rows as unknown as Table<Sale>)
  const query = <Row extends object>(text: string): Table<Row> => mesh.sql<Row>(text)
  expectTypeOf(query<Sale>('from t')).toEqualTypeOf(sales)
  expectTypeOf(mesh.sql('from t')).toEqualTypeOf<Table>()
  void (async () =>
    (await mesh.sql('from t', { columns: { shop: 'string', units: 'number' } }).collect()) as Sale[])
  mesh.sql('from t', { columns: { shop: 'string', units: 'number' } }).map(row => row as Sale)
})

claim('save options accept SQL type names in upper or lower case', () => {
  type Columns = NonNullable<NonNullable<Parameters<RDD<object>['saveAsTable']>[1]>['columns']>
  void ({ a: 'BIGINT', b: 'varchar[]', c: 'decimal(9, 2)', d: 'struct(userId int)' } satisfies Columns)
  // @ts-expect-error there is no such type
  void ({ a: 'BIGNIT' } satisfies Columns)
})
