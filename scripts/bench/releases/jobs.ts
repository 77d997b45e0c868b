import { join } from 'node:path'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { checksum, NO_REUSE, query, times, type Job } from './job.ts'
import { NETWORK_JOBS } from './network-jobs.ts'
import { SHAPE_JOBS } from './shape-jobs.ts'
import { runLocalQuery, startPeer } from './started-processes.ts'

const TABLE_JOBS: Job[] = [
  {
    name: 'table/small-query',
    prepare: ({ mesh }) =>
      mesh.execute('create table shops as select i, i % 7 as region from range(200) t(i)'),
    run: ({ mesh }) =>
      times(15, least =>
        query(mesh, `select region, count(*) from shops where i > ${least} group by 1 order by 1`),
      ),
  },
  {
    name: 'table/append',
    prepare: ({ mesh }) => mesh.execute('create table visits (round int, id int)'),
    run: ({ mesh, round }) => times(5, id => mesh.execute(`insert into visits values (${round}, ${id})`)),
    answer: ({ mesh }) => checksum(mesh, 'visits'),
  },
  {
    name: 'table/merge',
    input: 'flat.parquet',
    prepare: ({ mesh }) => mesh.execute(`create table orders as from '/flat.parquet'`),
    run: ({ mesh, round }) =>
      mesh.execute(
        `merge into orders using (select (i * 277 + ${round})::int as id from range(1000) t(i)) changes on orders.id = changes.id
          when matched then update set amount = orders.amount + 1
          when not matched then insert (id, amount) values (changes.id, 0)`,
        NO_REUSE,
      ),
    answer: ({ mesh }) => checksum(mesh, 'orders'),
  },
]

const SMALL_FILE_JOBS: Job[] = [
  {
    name: 'small-files/put',
    input: 'small-csv',
    run: ({ mesh, inputs, round }) => mesh.fs.uploadTree(join(inputs, 'small-csv'), `/put-${round}`),
    answer: ({ mesh, round }) => checksum(mesh, `'/put-${round}/*.csv'`),
  },
  {
    name: 'small-files/rdd',
    input: 'small-json',
    run: async ({ mesh }) => [
      await mesh.textFile('/small-json').count(),
      await mesh.jsonLines('/small-json').count(),
      await mesh.wholeTextFiles('/small-json').count(),
      await mesh.binaryFiles('/small-json').count(),
    ],
  },
  ...(['csv', 'json', 'parquet'] as const).map((format): Job => ({
    name: `small-files/sql-${format}`,
    input: `small-${format}`,
    run: ({ mesh }) =>
      query(mesh, `select login, sum(id) from '/small-${format}/*.${format}' group by 1 order by 1`),
  })),
]

const MESH_JOBS: Job[] = [
  {
    name: 'mesh/mkdir',
    run: ({ mesh, round }) =>
      times(50, index => mesh.fs.mkdir(`/folders/${round}-${index}`, { parents: true })),
    answer: async ({ mesh }) => (await mesh.fs.ls('/folders')).length,
  },
  {
    name: 'mesh/get',
    input: 'nested.jsonl',
    run: ({ mesh }) =>
      times(5, async () => {
        let bytes = 0
        for await (const chunk of mesh.fs.get('/nested.jsonl')) bytes += chunk.byteLength
        return bytes
      }),
  },
  { name: 'mesh/tiny-tasks', run: ({ mesh }) => mesh.range(0, 1_000, 1, 1_000).count() },
  {
    name: 'mesh/wide-shuffle',
    run: ({ mesh }) =>
      mesh
        .range(0, 40_000, 1, 200)
        .map((n): [number, number] => [n % 10_007, n])
        .reduceByKey((a, b) => a + b, 200)
        .values()
        .sum(),
  },
  {
    name: 'mesh/save-text',
    run: ({ mesh, round }) =>
      mesh
        .range(0, 300_000, 1, 6)
        .map(n => String(n).padEnd(99, 'x'))
        .saveAsTextFile(`/text-${round}`),
    answer: ({ mesh, round }) =>
      mesh
        .textFile(`/text-${round}`)
        .map(line => Number.parseInt(line, 10))
        .sum(),
  },
  {
    name: 'mesh/save-records',
    run: ({ mesh, round }) =>
      mesh
        .range(0, 100_000, 1, 3)
        .map(id => ({ id, login: `u${id % 5_000}`, price: id / 4 }))
        .saveAsParquet(`/records-${round}`),
    answer: ({ mesh, round }) => checksum(mesh, `'/records-${round}'`),
  },
]

const START_JOBS: Job[] = [
  {
    name: 'start/peer',
    async run({ program }) {
      await using folder = await tempFolder('start')
      await using _peer = await startPeer(program, { cwd: folder.path })
    },
  },
  { name: 'start/local-query', run: ({ program }) => runLocalQuery(program, {}) },
]

/** The jobs of `regressions`. Each can run alone. */
export const JOBS: readonly Job[] = [
  ...SHAPE_JOBS,
  ...NETWORK_JOBS,
  ...TABLE_JOBS,
  ...SMALL_FILE_JOBS,
  ...MESH_JOBS,
  ...START_JOBS,
]
