import { expect, test } from 'vitest'
import { ShoalError } from '../../../../src/base/index.ts'
import { retryRefused } from '../../../../src/node/jobs/requester/retry-refused.ts'
import { DUCKDB_PACKAGE } from '../../../../src/rdd/client.ts'
import { SMALLEST_PLAN } from './smallest-plan.ts'

/** Each job gives its first partition, and is refused the others by a peer with this DuckDB. */
function refusedBy(have: string, partitions: number[]) {
  const jobs: unknown[] = []
  const results = retryRefused(
    { ...SMALLEST_PLAN, only: partitions },
    { ordered: true },
    async function* (plan, options) {
      jobs.push([plan.only, options.hasEarlierResults])
      yield { partition: plan.only![0]!, bytes: new Uint8Array() }
      if (plan.only!.length > 1)
        throw new ShoalError('PACKAGE_MISSING', { package: DUCKDB_PACKAGE, peer: '', have })
    },
  )
  return { jobs, received: Array.fromAsync(results, ({ partition }) => partition) }
}

test('another job computes the partitions that peers of 0.8.0 have refused', async () => {
  const { jobs, received } = refusedBy('1.5.6', [0, 1])
  expect(await received).toEqual([0, 1])
  expect(jobs).toEqual([
    [[0, 1], undefined],
    [[1], true],
  ])
})

test.for([
  ['1.5.6', 3],
  ['2.1.0', 1],
])('refusals by DuckDB %s fail the action after %i jobs', async ([have, count]) => {
  const { jobs, received } = refusedBy(have, [0, 1, 2, 3])
  await expect(received).rejects.toMatchObject({ code: 'PACKAGE_MISSING' })
  expect(jobs).toHaveLength(count)
})
