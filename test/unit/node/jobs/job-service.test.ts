import { createHash } from 'node:crypto'
import { beforeEach, expect, test } from 'vitest'
import { bodyOf, silentLogger } from '../../../../src/base/index.ts'
import { DeferredReplies } from '../../../../src/node/jobs/leader/deferred-replies.ts'
import { JobLeader } from '../../../../src/node/jobs/leader/job-leader.ts'
import { JobService } from '../../../../src/node/jobs/leader/job-service.ts'
import { encodePlan, submitJob } from '../../../../src/rdd/index.ts'
import { MemoryNetwork, type MemoryTransport } from '../../../support/net/memory-transport.ts'

const PLAN = encodePlan({
  version: 1,
  nodes: [
    {
      op: 'parallelize',
      partitions: 1,
      fingerprint: 'f',
      cached: false,
      label: 'rows',
      slices: [new Uint8Array(3_000_000)],
    },
  ],
  closures: [],
  action: { kind: 'count' },
})

let client: MemoryTransport
let peer: MemoryTransport
let service: JobService

beforeEach(() => {
  const network = new MemoryNetwork()
  client = network.join('client', 'client')
  peer = network.join('peer')
  service = new JobService({ transport: peer, notLeader: () => ({ term: 5 }), meshVersion: () => 1 })
  service.start()
})

function lead(): JobLeader {
  const leader = new JobLeader({
    transport: peer,
    term: 5,
    holdersOf: () => [],
    meshVersion: () => 1,
    livePeers: () => [],
    expectedPeers: () => [],
    record: () => Promise.resolve(),
    listedAsRunning: () => [],
    answers: new DeferredReplies(),
    events: { append: () => {}, releaseJobs: () => {} },
    deliver: () => Promise.reject(new Error('nobody there')),
    clock: { nowMs: () => 0 },
    log: silentLogger,
  })
  service.lead(leader)
  return leader
}

async function submit(
  plan: Uint8Array,
  planHash = createHash('sha256').update(PLAN).digest('hex'),
  meshVersion = 1,
): Promise<number> {
  const requester = { client: 'client', relay: 'peer', epoch: 0 }
  const head = { jobId: 's/1', name: 'job', session: 's', planHash, meshVersion, requester, accepted: [] }
  const { head: reply } = await client.call(peer.self, submitJob, head, { body: bodyOf(plan) })
  return reply.term
}

test("an intact plan is accepted, and the reply carries the leader's term", async () => {
  const leader = lead()
  expect(await submit(PLAN)).toBe(5)
  expect(leader.list()).toHaveLength(1)
  service.lead(undefined)
})

test('a plan is rejected if it does not match its hash or cannot be decoded', async () => {
  const leader = lead()
  const bent = Uint8Array.from(PLAN)
  bent[bent.length >> 1]! ^= 1
  await expect(submit(bent)).rejects.toMatchObject({ code: 'PLAN_INVALID' })
  const none = Buffer.from('no plan')
  const hash = createHash('sha256').update(none).digest('hex')
  await expect(submit(none, hash)).rejects.toMatchObject({ code: 'BAD_MESSAGE' })
  expect(leader.list()).toEqual([])
  service.lead(undefined)
})

test('a plan that needs a newer mesh is refused', async () => {
  const leader = lead()
  await expect(submit(PLAN, undefined, 2)).rejects.toMatchObject({ code: 'TOO_OLD' })
  expect(leader.list()).toEqual([])
  service.lead(undefined)
})

test('a peer that is not the leader replies NOT_LEADER', async () => {
  await expect(submit(PLAN)).rejects.toMatchObject({ code: 'NOT_LEADER', details: { term: 5 } })
})
