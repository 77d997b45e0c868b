import type { Mesh, RDD } from '../../../src/index.ts'
import type { InputName } from './inputs.ts'
import { checksum, NO_REUSE, query, times, type Job } from './job.ts'

/** Where a shape has the key and the number that the jobs use, in SQL and in JavaScript. */
interface Fields<Row> {
  key: string
  amount: string
  pairOf: (row: Row) => [string, number]
}

const FLAT: Fields<{ id: number; login: string; amount: number }> = {
  key: 'login',
  amount: 'amount',
  pairOf: row => [row.login, row.amount],
}
const NESTED: Fields<{ id: number; actor: { login: string }; payload: { size: number } }> = {
  key: 'actor.login',
  amount: 'payload.size',
  pairOf: row => [row.actor.login, row.payload.size],
}
const OVERWRITE = { mode: 'overwrite' } as const

/** Every ordinary job on every ordinary shape of data. */
export const SHAPE_JOBS: readonly Job[] = [
  ...jobsOn('flat', 'flat.parquet', FLAT, 4),
  ...jobsOn('wide', 'wide.parquet', FLAT, 4),
  ...jobsOn('nested', 'nested.parquet', NESTED),
  ...jobsOn('texts', 'texts.parquet', FLAT, 8),
  ...jobsOn('one-group', 'one-group.parquet', FLAT, 2),
  ...jobsOn('csv', 'flat.csv', FLAT),
  ...jobsOn('json', 'nested.jsonl', NESTED),
]

/** @param repeats How often a run repeats a query of a few columns, which on some shapes is too short to measure. */
function jobsOn<Row extends { id: number }>(
  shape: string,
  input: InputName,
  { key, amount, pairOf }: Fields<Row>,
  repeats = 1,
): Job[] {
  const file = `'/${input}'`
  const table = `loaded_${shape.replace('-', '_')}`
  const sums = (from: string): string =>
    `select ${key} as k, sum(${amount}) as total from ${from} group by 1 order by 1`
  const repeated = (mesh: Mesh, sql: string): Promise<unknown> => times(repeats, () => query(mesh, sql))
  const jobs: Job[] = [
    { name: 'sql-sum', run: ({ mesh }) => repeated(mesh, sums(file)) },
    {
      name: 'sql-join',
      run: ({ mesh }) =>
        repeated(
          mesh,
          `select i % 7 as tier, count(distinct ${key}) as keys, sum(${amount}) as total
          from ${file} join range(0, 1000000, 2) t(i) on id = i group by 1 order by 1`,
        ),
    },
    ...[1, 3].map((count): Job => ({
      name: `sql-first-${count}`,
      run: ({ mesh }) =>
        repeated(
          mesh,
          `select id, ${key} as k, ${amount} as amount from ${file}
          qualify row_number() over (partition by id % 1000 order by hash(id) desc) <= ${count} order by id`,
        ),
    })),
    {
      name: 'sql-sort',
      run: ({ mesh }) =>
        mesh.sql(`from ${file} order by ${key}, id`, NO_REUSE).saveAsParquet('/sorted', OVERWRITE),
      answer: async ({ mesh }) => [
        await checksum(mesh, `'/sorted'`),
        await mesh.parquet('/sorted', { columns: ['id'] }).take(100),
      ],
    },
    {
      name: 'sql-load',
      run: ({ mesh }) => mesh.execute(`create or replace table ${table} as from ${file}`, NO_REUSE),
      answer: ({ mesh }) => checksum(mesh, table),
    },
    {
      name: 'sql-table-sum',
      prepare: ({ mesh }) => mesh.execute(`create table if not exists ${table} as from ${file}`),
      run: ({ mesh }) => repeated(mesh, sums(table)),
    },
    {
      name: 'rdd-sum',
      run: async ({ mesh }) =>
        new Map(
          await read<Row>(mesh, input)
            .map(pairOf)
            .reduceByKey((a, b) => a + b)
            .collect(),
        ),
    },
    {
      name: 'rdd-shuffle',
      run: ({ mesh }) =>
        read<Row>(mesh, input)
          .filter(row => row.id % 10 === 0)
          .groupBy(row => row.id % 997)
          .map(([, rows]) => JSON.stringify(rows).length)
          .sum(),
    },
  ]
  return jobs.map(job => ({ ...job, name: `${shape}/${job.name}`, input }))
}

/** Each run makes a new RDD, and so reuses no shuffle. */
function read<Row extends { id: number }>(mesh: Mesh, input: InputName): RDD<Row> {
  const path = `/${input}`
  if (path.endsWith('.parquet')) return mesh.parquet<Row>(path)
  if (path.endsWith('.jsonl')) return mesh.jsonLines<Row>(path)
  return mesh.csv<Row>(path, { header: true, types: { id: 'number', amount: 'number' } })
}
