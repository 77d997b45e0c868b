import { expect, test, vi } from 'vitest'
import { ShoalError, silentLogger } from '../../../../src/base/index.ts'
import type { MeshAccess } from '../../../../src/node/access/mesh-access.ts'
import { JobClient } from '../../../../src/node/jobs/requester/job-client.ts'
import { SCHEDULER, submitJob } from '../../../../src/rdd/index.ts'
import { SMALLEST_PLAN } from './smallest-plan.ts'

test('a job whose resubmission finds no leader is submitted again with the next renewal', async ({
  onTestFinished,
}) => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())
  let submissions = 0
  const onLeaderChange = vi.fn<MeshAccess['onLeaderChange']>()
  const access: MeshAccess = {
    requester: () => ({ client: 'client', relay: 'relay', epoch: 0 }),
    callLeader: async type => {
      if (type.name === submitJob.name && ++submissions === 2)
        throw new ShoalError('NO_QUORUM', { term: 1, voters: [] })
      return type.reply.parse({ term: 1, unknown: [] })
    },
    callPeer: () => Promise.reject(new Error('not in this test')),
    callAttached: () => Promise.reject(new Error('not in this test')),
    handle: () => {},
    onLeaderChange,
    onReattached: () => {},
  }
  const client = new JobClient(access, silentLogger)
  client.start()
  const errors: unknown[] = []
  client
    .run(SMALLEST_PLAN, { ordered: true })
    .next()
    .catch(error => errors.push(error))
  await vi.advanceTimersByTimeAsync(1)
  onLeaderChange.mock.lastCall![0]()
  await vi.advanceTimersByTimeAsync(2 * SCHEDULER.leaseMs)
  expect([errors, submissions]).toEqual([[], 3])
})
