import { stripVTControlCharacters } from 'node:util'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { jobTable } from '../../../../src/cli/mesh/jobs/mesh-jobs.ts'
import { jobText, latestJob } from '../../../../src/cli/mesh/jobs/show-job.ts'
import { ClientTransport } from '../../../../src/net/client.ts'
import { SMALL_QUERIES } from '../../../../src/node/config.ts'
import { attach, type Mesh } from '../../../../src/node/index.ts'
import { MeshVersion } from '../../../../src/node/log/mesh-version.machine.ts'
import { entriesOf, matchesSearch } from '../../../../src/web/page/model/queries.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { lower } from '../../../support/web/use-http-server.ts'

let cluster: InProcessMesh
let mesh: Mesh

function newClient(): Promise<Mesh> {
  const peer = cluster.peers[0]!
  return attach({ peers: peer.listening(), meshKey: peer.meshKey() })
}

async function listed(text: string) {
  return (await mesh.jobs()).filter(({ query }) => query?.text.startsWith(text))
}

beforeAll(async () => {
  cluster = await InProcessMesh.start(1)
  mesh = await newClient()
  await mesh.execute('create table items as select i::int as id from range(10) r(i)')
}, 120_000)

afterAll(async () => {
  await mesh.close()
  await cluster[Symbol.asyncDispose]()
})

test('the commands and the web UI show a small query', async () => {
  const { signal } = new AbortController()
  const sql = 'select id as shown from items where id < 3'
  await mesh.sql(sql).collect()
  const id = await latestJob(mesh, signal)
  const report = stripVTControlCharacters(await jobText(mesh, id, true, signal))
  expect(report).toMatch(
    /done in .*\n.*ran without a job, read [1-9].* and returned 3 rows\n\n {2}select id as shown/,
  )
  const jobs = await mesh.jobs()
  expect(jobTable(jobs, Date.now())).toContain(id)
  expect(await Array.fromAsync(mesh.jobEvents(id))).toEqual([])
  // Output for programs describes a job.
  expect(await latestJob(mesh, signal, false)).not.toBe(id)

  const entry = entriesOf(jobs, Date.now()).at(-1)!
  expect(entry).toMatchObject({
    jobId: id,
    name: sql,
    status: 'done',
    jobs: [],
    small: { isStandalone: true },
  })
  expect(matchesSearch(entry, 'shown /tables/items')).toBe(true)
})

test('a client reports its queries in one request when it closes', async () => {
  lower(SMALL_QUERIES, { lingerMs: 600_000 })
  const client = await newClient()
  for (const id of [1, 2, 3]) await client.sql(`select id as closing from items where id = ${id}`).collect()
  expect(await listed('select id as closing')).toEqual([])
  using call = vi.spyOn(ClientTransport.prototype, 'call')
  await client.close()
  expect(call.mock.calls.filter(([, , head]) => head?.type === 'node.queries.report')).toHaveLength(1)
  expect(await listed('select id as closing')).toHaveLength(3)
})

test('a small query is a job until all peers can list it', async () => {
  await using client = await newClient()
  const run = () => client.sql('select id as gated from items').collect()
  {
    using _former = vi.spyOn(MeshVersion.prototype, 'logged', 'get').mockReturnValue(7)
    await run()
  }
  await run()
  const paths = async () => (await listed('select id as gated')).map(({ small }) => small !== undefined)
  await expect.poll(paths, { timeout: 30_000 }).toEqual([false, true])
})
