import type { RDD } from '../../../src/rdd/dataset/rdd.ts'

export interface Labelled {
  id: number
  label: number
}

type Action = (rows: RDD<Labelled>, path: string) => Promise<unknown>

export const labelOf = (id: number): Labelled => ({ id, label: (id * 37) % 11 })

const pairs = (rows: RDD<Labelled>) => rows.map(row => [row.label, row.id] as const)
const even = (rows: RDD<Labelled>) => rows.filter(row => row.id % 2 === 0)
const odd = (rows: RDD<Labelled>) => rows.filter(row => row.id % 2 === 1)
const columns = { id: 'INTEGER', label: 'INTEGER' } as const

/** Single actions that read their rows more than once. Their results are deterministic. */
export const REREADING: [name: string, action: Action][] = [
  ['sortBy', rows => rows.sortBy(row => row.label).collect()],
  ['the first rows of a sort', rows => rows.sortBy(row => row.label).take(50)],
  ['sortByKey', rows => pairs(rows).sortByKey().glom().collect()],
  ['partitionByRange', rows => pairs(rows).partitionByRange(3).glom().collect()],
  ['filterByRange', rows => pairs(rows).sortByKey().filterByRange(2, 4).collect()],
  ['zipWithIndex', rows => rows.zipWithIndex().glom().collect()],
  [
    'zipWithIndex and a sort',
    rows =>
      rows
        .zipWithIndex()
        .sortBy(([, index]) => -index)
        .collect(),
  ],
  ['zipByIndex', rows => even(rows).zipByIndex(odd(rows)).collect()],
  [
    'sampleByKeyExact',
    rows =>
      even(rows)
        .map(row => ['a', row] as const)
        .sampleByKeyExact(false, { a: 0.5 }, 1)
        .collect(),
  ],
  ['a union with itself', rows => rows.union(rows).glom().collect()],
  ['a large take of a union', rows => even(rows).union(odd(rows)).take(500)],
  ['a union of random splits', rows => rows.context.union(rows.randomSplit([1, 1, 1], 7)).collect()],
  ['a union with its sort', rows => rows.union(rows.sortBy(row => row.label)).collect()],
  ['a union of rows that are not cached yet', rows => rows.cache().union(rows).collect()],
  ['zip', rows => rows.zip(rows.map(row => row.id)).collect()],
  ['cartesian', rows => rows.cartesian(rows.context.range(0, 3, 1, 3)).collect()],
  [
    'a join with its aggregate',
    rows =>
      pairs(rows)
        .join(pairs(rows).reduceByKey((a, b) => a + b))
        .collect(),
  ],
  ['subtract', rows => rows.subtract(even(rows)).count()],
  ['takeSample of a sort', rows => rows.sortBy(row => row.label).takeSample(false, 5, 1)],
  ['histogram of indexes', rows => rows.zipWithIndex().values().histogram(3)],
  [
    'a checkpoint of indexes',
    async (rows, path) => await (await rows.zipWithIndex().checkpoint(path)).collect(),
  ],
  ['a local checkpoint of a union', async rows => await (await rows.union(rows).localCheckpoint()).collect()],
  [
    'a save that infers the columns of a union',
    async (rows, path) => {
      await even(rows).union(odd(rows)).saveAsParquet(path)
      return await rows.context.parquet(path).collect()
    },
  ],
  [
    'a table of sorted rows with declared columns',
    async (rows, path) => (await rows.sortBy(row => row.label).saveAsTable(path, { columns })).rowCount,
  ],
  [
    'a query of indexed rows with declared columns',
    rows =>
      rows
        .zipWithIndex()
        .map(([{ label }, id]) => ({ id, label }))
        .toDF({ columns })
        .orderBy('id')
        .collect(),
  ],
  [
    'a query of two parts',
    rows =>
      rows.context
        .sql('from a union all from b order by id', { tables: { a: even(rows), b: odd(rows) } })
        .collect(),
  ],
  ['two DataFrames', rows => rows.toDF().unionByName(rows.toDF()).orderBy('id').collect()],
  [
    'two DataFrames with declared columns',
    rows => even(rows).toDF({ columns }).unionByName(odd(rows).toDF({ columns })).orderBy('id').collect(),
  ],
  [
    'MERGE',
    async (rows, path) => {
      const { context } = rows
      await context
        .range(0, 200, 3)
        .map(id => ({ id, label: -1 }))
        .saveAsTable(path)
      await context.execute(
        `merge into '${path}' t using (from a union all from b) s on t.id = s.id
         when matched then update set label = s.label when not matched then insert *`,
        { tables: { a: even(rows), b: odd(rows) } },
      )
      return await context.sql(`from '${path}' order by id`).collect()
    },
  ],
]
