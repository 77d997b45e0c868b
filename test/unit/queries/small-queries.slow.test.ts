import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { sleep } from '../../../src/base/index.ts'
import { ClientTransport } from '../../../src/net/client.ts'
import { JOB_LEADER } from '../../../src/node/config.ts'
import { attach, type Mesh } from '../../../src/node/index.ts'
import { MeshLog } from '../../../src/node/log/mesh-log.ts'
import { Database } from '../../../src/sql/duckdb/database.ts'
import { createLocal } from '../../../src/sql/index.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'
import { lower } from '../../support/web/use-http-server.ts'

let cluster: InProcessMesh
let mesh: Mesh
let literal = 1_000

beforeAll(async () => {
  cluster = await InProcessMesh.start(3)
  const peer = cluster.peers[1]!
  mesh = await attach({ peers: peer.listening(), meshKey: peer.meshKey() })
}, 120_000)

afterAll(async () => {
  await mesh.close()
  await cluster[Symbol.asyncDispose]()
})

async function idsOf(table: string, context: Pick<Mesh, 'sql'> = mesh, tuning = {}): Promise<unknown[]> {
  const rows = await context
    .sql(`select id from ${table} where id <> ${literal++} order by id`, { tuning })
    .collect()
  return rows.map(row => row['id'])
}

async function createAndRead(table: string): Promise<void> {
  await mesh.execute(`create table ${table} as select 1 as id`)
  await idsOf(table)
  await idsOf(table)
}

test('a query of an unchanged table makes one lookup', async () => {
  await createAndRead('same')
  using call = vi.spyOn(ClientTransport.prototype, 'call')
  expect(await idsOf('same')).toEqual([1])
  const names = call.mock.calls.map(([, type]) => type.name)
  expect(names.filter(name => name.startsWith('dht.'))).toEqual(['dht.namespace.watch'])
})

test('a query sees what was done to its table through another peer', async () => {
  const { fs } = cluster.peers[2]!.mesh
  await createAndRead('changed')
  // Clients in one process share their snapshots, so the changes are made to the files.
  await mesh.execute('insert into changed values (2); create table other as select 3 as id')
  const commit = '/tables/changed/_delta_log/00000000000000000001.json'
  expect(await idsOf('changed')).toEqual([1, 2])
  await fs.rename(commit, '/commit')
  expect(await idsOf('changed')).toEqual([1])
  await fs.rename('/commit', commit)
  expect(await idsOf('changed')).toEqual([1, 2])
  await fs.rm('/tables/changed', { recursive: true })
  await expect(idsOf('changed')).rejects.toThrow('there is no table changed')
  await fs.rename('/tables/other', '/tables/changed')
  expect(await idsOf('changed')).toEqual([3])
  await mesh.execute('drop table changed; create view changed as select 4 as id')
  expect(await idsOf('changed')).toEqual([4])
})

test('a lost data file is reported, also to a query that was bound before', async () => {
  await createAndRead('damaged')
  const bound = mesh.sql('from damaged')
  await bound.columns()
  const data = (await mesh.fs.ls('/tables/damaged')).find(({ name }) => name.startsWith('data-'))!
  await mesh.fs.rm(data.path, { recursive: true })
  await expect(bound.collect()).rejects.toThrow('a data file of version 0')
  await expect(idsOf('damaged')).rejects.toThrow('a data file of version 0')
})

test('tasks ask DuckDB once for the types of a data file', async () => {
  const local = createLocal()
  await local.execute('create table typed as select 1 as id')
  using typeOf = vi.spyOn(Database.prototype, 'typeOf')
  expect([await idsOf('typed', local), await idsOf('typed', local)]).toEqual([[1], [1]])
  expect(typeOf).toHaveBeenCalledTimes(1)
})

test('the jobs of short queries add no log entry until they are listed, and outlast a leader that stops', async () => {
  lower(JOB_LEADER, { shortQueryMs: 60_000, shortQueriesLingerMs: 60_000, flushTimeoutMs: 10_000 })
  const listed = async () =>
    (await mesh.jobs()).filter(
      ({ query, status }) => query?.text.includes('from listed') && status === 'done',
    )
  const runJob = () => idsOf('listed', mesh, { shortPath: false })
  await mesh.execute('create table listed as select 1 as id')
  await runJob()
  await runJob()
  await expect.poll(listed).toHaveLength(2)
  using propose = vi.spyOn(MeshLog.prototype, 'proposeJob')
  for (let index = 0; index < 3; index++) await runJob()
  await sleep(2 * JOB_LEADER.lingerMs)
  expect(propose).not.toHaveBeenCalled()
  await expect.poll(listed).toHaveLength(5)

  await runJob()
  await sleep(JOB_LEADER.lingerMs)
  const { leader } = await mesh.status()
  await cluster.peers.find(({ id }) => id === leader)!.stop()
  await expect.poll(listed).toHaveLength(6)
  expect(await runJob()).toEqual([1])
})
