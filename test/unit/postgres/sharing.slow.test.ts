import { beforeAll, expect, test, vi } from 'vitest'
import { sleep } from '../../../src/base/index.ts'
import { AnalyzerQueue } from '../../../src/postgres/analyzer/analyzer-queue.ts'
import { verifierOf } from '../../../src/postgres/scram.ts'
import { connectTo, useListener } from '../../support/postgres/use-listener.ts'
import { waitFor } from '../../support/wait-for.ts'

const ENDLESS = 'select max(a.n * b.n + c.n) from numbers a, numbers b, numbers c'
const server = useListener()
const runningJobs = async (): Promise<number> =>
  (await server.peer.mesh.jobs()).filter(({ status }) => status === 'running').length

beforeAll(async () => {
  await server.peer.mesh.execute(
    'create table revenue as select 5 as n; create table numbers as select range as n from range(10000)',
  )
})

test.for(['shoal', 'shoal_pg'])(
  'endless queries of one reader in %s leave a slot and a worker to others',
  async database => {
    await server.addReader('careless', 'right', ['numbers'])
    await using admin = await server.admin()
    for (let n = 0; n < 4; n++) {
      const { sqlstate } = await connectTo(server.url('careless', 'right'), database)
      void sqlstate(`${ENDLESS} where a.n <> ${n}`)
    }
    try {
      await waitFor('the jobs of the reader', async () => (await runningJobs()) >= 3)
      const { values } = await connectTo(server.url())
      expect(await values('from revenue')).toEqual(['5'])
    } finally {
      await admin.change({ type: 'remove-reader', name: 'careless' })
    }
    await waitFor('the end of its jobs', async () => (await runningJobs()) === 0)
  },
)

test("a reader's timeout holds for both protocols, whatever the client sets", async () => {
  await using admin = await server.admin()
  const listed = { name: 'hasty', tables: ['numbers'], timeoutMs: 300 }
  const reader = { ...listed, verifier: await verifierOf('right') }
  await admin.change({ type: 'add-reader-with-timeout', reader })
  expect(await admin.list()).toContainEqual(listed)
  const message = 'the query was cancelled after 0.3 s, the timeout of the reader hasty'
  const { values } = await connectTo(server.url('hasty', 'right'))
  await values('set statement_timeout = 0')
  await expect(values(ENDLESS)).rejects.toMatchObject({ code: '57014', message })
  const translated = await connectTo(server.url('hasty', 'right'), 'shoal_pg')
  await expect(translated.values(ENDLESS)).rejects.toMatchObject({ code: '57014', message })
  const response = await fetch(`${server.httpUrl}api/v1/sql`, {
    method: 'POST',
    headers: { authorization: `Basic ${btoa('hasty:right')}`, 'content-type': 'application/json' },
    body: JSON.stringify({ sql: ENDLESS }),
  })
  expect(await response.text()).toContain(message)
  await waitFor('the end of its jobs', async () => (await runningJobs()) === 0)
})

test("the wait for the analyzer does not count towards a reader's timeout", async () => {
  await using admin = await server.admin()
  const reader = {
    name: 'delayed',
    tables: ['revenue'],
    timeoutMs: 2_000,
    verifier: await verifierOf('right'),
  }
  await admin.change({ type: 'add-reader-with-timeout', reader })
  using ask = vi.spyOn(AnalyzerQueue.prototype, 'ask')
  ask.mockImplementationOnce(async function (...args) {
    await sleep(reader.timeoutMs)
    return await this.ask(...args)
  })
  const { sqlstate } = await connectTo(server.url('delayed', 'right'), 'shoal_pg')
  expect(await sqlstate('select missing')).toBe('42703')
})
