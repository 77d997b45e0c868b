import { describe, expect, test } from 'vitest'
import { listedQuery, queryDetails } from '../../../src/cli/mesh/jobs/query-report.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

describe('a query on several peers', () => {
  const cluster = useCluster(3, { workers: 1 })
  const { signal } = new AbortController()

  test('keeps its id and plan when the leader dies, and another client can cancel it', async () => {
    const leader = await cluster().leader()
    const others = cluster()
      .running()
      .filter(({ id }) => id !== leader.id)
    await using mesh = await cluster().connect(others[0])
    await using operator = await cluster().connect(others[1])
    const text = 'select sum(hash(i)) from range(1000000000000000) t(i)'
    const ended = mesh
      .sql(text)
      .collect()
      .catch((error: unknown) => error)
    const id = await waitFor('the query to be listed', async () => (await operator.jobs())[0]?.query?.id)
    await leader.kill()
    await waitFor('the next leader to run it', async () => {
      const { events } = await operator.jobHistory(id.replace('/q', '/'))
      return events.some(event => event.type === 'job-started' && event.leader !== leader.id)
    })
    await operator.cancelJob(id, 'enough')
    expect(await ended).toMatchObject({ code: 'JOB_CANCELLED' })
    await waitFor('its end', async () => (await listedQuery(operator, id, signal)).status === 'cancelled')
    expect(await queryDetails(operator, id, signal)).toMatchObject({
      text,
      reason: 'enough',
      jobs: [{ status: 'cancelled' }],
      steps: [{ tasks: 1 }],
    })
  })
})
