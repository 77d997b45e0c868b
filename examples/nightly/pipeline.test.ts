import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { createLocal, type ShoalContext } from 'shoal'
import { daysOf } from './days.ts'
import { nightly, REPORT, type NightlyOptions } from './pipeline.ts'

const CUSTOMERS = [
  { id: 1, name: 'Harbour Books', plan: 'free' },
  { id: 2, name: 'Reef, Inc.', plan: 'team' },
]

const request = (customerId: number, status: number, bytes: number): string =>
  `${JSON.stringify({ customerId, status, bytes })}\n`

const files = {
  '/logs/2027-01-04/a.jsonl': request(1, 200, 10) + request(2, 503, 5) + '{"customerId":1,"sta\n',
  '/logs/2027-01-04/b.jsonl': request(1, 404, 20) + request(9, 200, 7) + request(2, 200, -1),
}

const HEADER = 'day,customer_id,name,plan,requests,errors,bytes'
const ROWS = [
  '2027-01-04,1,Harbour Books,free,2,0,30',
  '2027-01-04,2,"Reef, Inc.",team,1,1,5',
  '2027-01-04,9,,,1,0,7',
]

const options: NightlyOptions = {
  days: ['2027-01-04'],
  runId: 'first',
  findCustomers: async ids => CUSTOMERS.filter(({ id }) => ids.includes(id)),
  log: () => {},
}

const reportOf = async (mesh: ShoalContext) => (await text(mesh.fs.get(REPORT))).trimEnd().split('\n')

await test('sums the valid requests of each customer, and saves the other lines', async () => {
  await using mesh = createLocal({ files })
  await nightly(mesh, options)
  assert.deepEqual(await reportOf(mesh), [HEADER, ...ROWS])
  const [truncated, negative] = await mesh.sql('select reason from rejected_lines order by line').collect()
  assert.equal(truncated?.['reason'], 'not JSON')
  assert.match(String(negative?.['reason']), /bytes/)
})

await test('a restart after any step repeats nothing', async () => {
  for (const step of ['rejected', 'merged', 'optimized', 'exported']) {
    await using mesh = createLocal({ files })
    const log = (message: string): void => {
      if (message.includes(step)) throw new Error('killed')
    }
    await assert.rejects(nightly(mesh, { ...options, log }), /killed/)
    await nightly(mesh, options)
    assert.deepEqual(await reportOf(mesh), [HEADER, ...ROWS])
    assert.equal(await mesh.table('rejected_lines').count(), 2)
  }
})

await test('a later run takes in late logs', async () => {
  await using mesh = createLocal({ files })
  await nightly(mesh, options)
  await mesh.fs.put('/logs/2027-01-04/late.jsonl', request(1, 500, 100))
  await nightly(mesh, { ...options, runId: 'second' })
  assert.deepEqual(await reportOf(mesh), [
    HEADER,
    '2027-01-04,1,Harbour Books,free,3,1,130',
    ...ROWS.slice(1),
  ])
})

await test('a day without requests gives no rows, and one without logs fails', async () => {
  await using mesh = createLocal({ files: { '/logs/2027-01-04/a.jsonl': '' } })
  await nightly(mesh, options)
  assert.deepEqual(await reportOf(mesh), [HEADER])
  await assert.rejects(nightly(mesh, { ...options, days: ['2027-01-05'] }), { code: 'NOT_FOUND' })
})

await test('the default day is the one before the scheduled time', () => {
  assert.deepEqual(daysOf([], new Date('2027-01-01T02:00Z')), ['2026-12-31'])
  assert.throws(() => daysOf(['2027-02-30'], new Date()), /expected a day/)
})
