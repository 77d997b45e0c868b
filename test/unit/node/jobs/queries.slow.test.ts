import { afterAll, beforeAll, expect, test } from 'vitest'
import { jobsText } from '../../../../src/cli/mesh/jobs/mesh-jobs.ts'
import { describeQuery, queryDetails, type QueryDetails } from '../../../../src/cli/mesh/jobs/query-report.ts'
import { groupJobs, profileOf } from '../../../../src/node/control.ts'
import type { Mesh } from '../../../../src/node/index.ts'
import { insideOf } from '../../../../src/rdd/dataset/rdd.ts'
import { frozen, partialRows } from '../../../../src/rdd/dataset/run.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { waitFor } from '../../../support/wait-for.ts'

/** A query is one entry of the list of jobs. */

const STEPS = { tuning: { wholeBytes: 0, parts: 2 } }
const SUMS = `select shop, sum(amount)::integer as total\nfrom '/sales/*.csv' group by shop order by total`
const ENDLESS = 'select sum(hash(i)) from range(1000000000000) t(i)'
const { signal } = new AbortController()

let peers: InProcessMesh
let mesh: Mesh
let groups = 0
const AS_JOB = { tuning: { shortPath: false } }

beforeAll(async () => {
  peers = await InProcessMesh.start(1)
  mesh = peers.peers[0]!.mesh
  await mesh.fs.mkdir('/sales')
  await mesh.fs.put('/sales/a.csv', 'shop,amount\nnorth,3\nsouth,4\n')
  await mesh.fs.put('/sales/b.csv', 'shop,amount\nnorth,5\nwest,1\n')
})
afterAll(() => peers[Symbol.asyncDispose]())

/** Puts the next queries in a new job group. @returns a function that waits until `count` of them have this status */
function newGroup(): (status: string, count?: number) => Promise<QueryDetails[]> {
  const group = `group ${++groups}`
  mesh.setJobGroup(group)
  return async (status, count = 1) => {
    const entries = await waitFor(`${count} queries that are ${status}`, async () => {
      const own = groupJobs(await mesh.jobs(), Date.now()).filter(({ query }) => query?.group === group)
      return own.length === count && own.every(each => each.status === status) && own
    })
    return await Promise.all(entries.map(({ jobId }) => queryDetails(mesh, jobId, signal)))
  }
}

test('the jobs of a query are listed as one entry, with its text and the sizes of its steps', async () => {
  const listed = newGroup()
  const table = mesh.sql(SUMS, STEPS)
  await table.collect()
  // The last job's events may arrive after the job list shows it as done.
  const query = await waitFor('the size of the result', async () =>
    (await listed('done')).find(each => each.steps.at(-1)?.rows !== undefined),
  )
  const steps = await table.steps({ analyze: true })
  expect(steps.length).toBeGreaterThan(1)
  expect(query).toMatchObject({ text: SUMS, name: SUMS.replace('\n', ' ') })
  expect(query.jobs.map(job => job.query?.step)).toEqual([...steps.keys()])
  expect(query.steps).toMatchObject(
    steps.map(({ parts, inputs: _inputs, fullestTask: _task, ...step }) => ({ ...step, tasks: parts })),
  )
  expect(query.steps[0]?.inputs).toMatchObject([{ table: '/sales/*.csv', bytes: expect.any(Number) }])
  expect(query.steps.at(-1)).toMatchObject({ rows: 3, inputs: [{ step: steps.length - 2 }] })
  expect(query.startedMs).toBeLessThanOrEqual(query.jobs[0]!.startedMs)
  expect(await mesh.jobs()).toHaveLength(steps.length)
  expect((await jobsText(mesh, signal)).split('\n')).toEqual([
    expect.any(String),
    expect.stringContaining(query.name),
  ])
  expect(describeQuery(query, Date.now())).toMatch(/ 1 .*rows, .* reads \/sales\/\*\.csv \(\d+ B\)/)
})

test('each action is listed as its own query, even when actions run concurrently', async () => {
  const listed = newGroup()
  const table = mesh.sql(SUMS, STEPS)
  await Promise.all([table.count(), mesh.sql(SUMS, STEPS).take(1)])
  await table.steps({ analyze: true })
  await table.saveAsParquet('/sums')
  await Array.fromAsync(table.bytes('csv'))
  await mesh.sql(SUMS, STEPS).explain({ analyze: true })
  for (const { text } of await listed('done', 5)) expect(text).toBe(SUMS)
  expect((await mesh.jobs()).filter(({ query }) => query === undefined)).toEqual([])
})

test('explain() and `shoal job` sum the profiles that the tasks report', async () => {
  const listed = newGroup()
  const profiles = / 4 rows +(?:filtered )?scan [^]* 3 rows +sort /
  expect(await mesh.sql(SUMS, STEPS).explain({ analyze: true })).toMatch(profiles)
  expect(describeQuery((await listed('done'))[0]!, Date.now())).toMatch(profiles)
})

test('the last step reports its row count for every kind of action', async () => {
  const table = mesh.sql(SUMS, STEPS)
  for (const action of [
    () => Array.fromAsync(table.bytes('json')),
    () => Array.fromAsync(table.bytes('csv')),
    () => table.saveAsParquet('/by-shop', { partitionBy: ['shop'] }),
    () => table.saveAsTable('totals'),
    () => mesh.sql(SUMS, AS_JOB).take(10),
  ]) {
    const listed = newGroup()
    await action()
    const last = await waitFor('the size of the result', async () =>
      (await listed('done')).map(({ steps }) => steps.at(-1)).find(step => step?.bytes !== undefined),
    )
    expect(last.rows, String(action)).toBe(3)
  }
})

test('checkpointing an RDD derived from a query is listed as one completed query', async () => {
  const listed = newGroup()
  await mesh
    .sql(SUMS, STEPS)
    .map(row => row['shop'])
    .checkpoint()
  expect((await listed('done'))[0]?.jobs.length).toBeGreaterThan(1)
})

test('a step that the planner abandons does not end its query', async () => {
  const listed = newGroup()
  const table = mesh.sql(SUMS, STEPS)
  const dataset = insideOf(table)
  const plan = await frozen(dataset, { kind: 'collect' }, {})
  const givenUp = frozen(dataset, { kind: 'collect' }, { signal: AbortSignal.abort() }, plan.labels)
  await expect(givenUp).rejects.toMatchObject({ name: 'AbortError' })
  await Array.fromAsync(partialRows(dataset, plan, 'collect', {}))
  expect((await listed('done'))[0]?.jobs.map(({ query }) => query?.end).filter(Boolean)).toEqual([])
})

test('a query that is cancelled between two steps starts no further step', async () => {
  const listed = newGroup()
  const dataset = insideOf(mesh.sql(SUMS, STEPS))
  const plan = await frozen(dataset, { kind: 'collect' }, {})
  await mesh.cancelJob((await listed('running'))[0]!.jobId, 'enough')
  await expect(Array.fromAsync(partialRows(dataset, plan, 'collect', {}))).rejects.toMatchObject({
    code: 'JOB_CANCELLED',
  })
  expect(await listed('cancelled')).toMatchObject([{ reason: 'enough' }])
})

test('each statement of a script has its own text', async () => {
  const listed = newGroup()
  const statements = [`create table sums as ${SUMS}`, 'insert into sums select * from sums']
  await mesh.execute(statements.join(';\n'), STEPS)
  expect((await listed('done', 2)).map(({ text }) => text)).toEqual(statements)
})

test('a query whose first step fails is listed as failed, with the reason', async () => {
  const listed = newGroup()
  const failing = `select shop, max(error('no ' || shop)) from '/sales/*.csv' group by shop`
  await expect(mesh.sql(failing, STEPS).collect()).rejects.toMatchObject({ code: 'SQL_FAILED' })
  expect((await listed('failed'))[0]?.reason).toMatch(/no (north|south|west)/)
})

test('a write that fails after its jobs is listed as failed, unlike the statement before it', async () => {
  await mesh.execute('create table tallies as select 1 as id, 0 as n')
  const stale = mesh.read.table('tallies')
  await stale.collect()
  await expect(mesh.execute('insert into tallies values (2, 0); drop table missing')).rejects.toThrow(
    'missing',
  )
  await expect(stale.saveAsTable('tallies', { mode: 'overwrite' })).rejects.toThrow('another write')
  await expect(
    mesh.execute(
      'merge into tallies using (values (1), (1)) s(id) using (id) when matched then update set n = 2',
    ),
  ).rejects.toThrow('matches 2 rows')
  const failures = async () =>
    groupJobs(await mesh.jobs(), Date.now())
      .filter(({ status, name }) => status === 'failed' && /tallies|saveAsTable/.test(name))
      .map(({ reason }) => reason)
  await expect
    .poll(failures)
    .toEqual([expect.stringContaining('another write'), expect.stringContaining('matches 2 rows')])
})

test('a statement has the line of its call, and a query in its callback has its own', async () => {
  const listed = newGroup()
  const line = Number(/:(\d+):/.exec(new Error().stack)[1])
  const onResult = () => mesh.sql(SUMS).collect()
  const create = () => mesh.execute('create table lines as select 1 as n', { onResult })
  await create()
  expect((await listed('done', 2)).map(({ callSite }) => callSite)).toEqual([
    `queries.slow.test.ts:${line + 2}`,
    `queries.slow.test.ts:${line + 1}`,
  ])
})

test('a query can be cancelled by its id, but only while it runs', async () => {
  const listed = newGroup()
  const ended = mesh
    .sql(ENDLESS)
    .collect()
    .catch((error: unknown) => error)
  const { jobId } = (await listed('running'))[0]!
  await mesh.cancelJob(jobId, 'enough')
  expect(await ended).toMatchObject({ code: 'JOB_CANCELLED' })
  expect(await listed('cancelled')).toMatchObject([{ reason: 'enough' }])
  await expect(mesh.cancelJob(jobId)).rejects.toMatchObject({ code: 'JOB_UNKNOWN' })
})

test('long query text is truncated, and neither bound values nor URL secrets are stored', async () => {
  const listed = newGroup()
  const text = `select length($1)::integer as n -- https://user:hidden@example.invalid/a?key=hidden\n/* ${'x'.repeat(100_000)} */`
  expect(await mesh.sql(text, { ...AS_JOB, values: ['hidden'] }).collect()).toEqual([{ n: 6 }])
  const query = (await listed('done'))[0]!
  expect(query.text).toContain('https://example.invalid/a…')
  expect([query.name.length, query.text.length]).toEqual([200, 16_000])
  expect(JSON.stringify([query, await mesh.jobHistory(query.jobs[0]!.jobId)])).not.toContain('hidden')
})

test('every query of a MERGE is listed as done, including those that only prepare another', async () => {
  await mesh.execute('create table merged as select 1 as id, 1 as n')
  const group = 'merge'
  mesh.setJobGroup(group)
  const rows = mesh.range(3).map(id => ({ id, n: 2 }))
  const merge =
    'merge into merged using added using (id) when matched then update set * when not matched then insert *'
  await mesh.execute(merge, { tables: { added: rows } })
  const own = await waitFor('the end of its jobs', async () => {
    const jobs = (await mesh.jobs()).filter(({ query }) => query?.group === group)
    return jobs.at(-1)?.name === 'write to a table' && jobs.every(({ status }) => status === 'done') && jobs
  })
  expect(new Set(groupJobs(own, Infinity).map(({ status, name }) => `${status} ${name}`))).toEqual(
    new Set([`done ${merge}`]),
  )
})

test('a step that has finished no task does not show the profile of a recomputed input', async () => {
  const listed = newGroup()
  await mesh.sql(`select shop, min(amount) from '/sales/*.csv' group by shop`, STEPS).collect()
  const [query] = await listed('done')
  const [input, last] = await Promise.all(
    [0, -1].map(at => Array.fromAsync(mesh.jobEvents(query!.jobs.at(at)!.jobId, { follow: true }))),
  )
  expect(profileOf(input!)?.operators[0]).toMatchObject({ name: 'scan', rows: 4 })
  expect(profileOf(last!)).toBeDefined()
  const started = last!.filter(({ type }) => type === 'job-started')
  const recomputed = input!.filter(event => event.type === 'stage-ended' && event.profile)
  expect(profileOf([...started, ...recomputed])).toBeUndefined()
})
