import { expect, test } from 'vitest'
import { bodyOf, ShoalError } from '../../../../src/base/index.ts'
import { followJobEvents, jobHistory } from '../../../../src/node/jobs/events/event-reader.ts'
import { listJobs } from '../../../../src/node/messages/log-messages.ts'
import { sumsOf } from '../../../../src/rdd/events/stage-sums.ts'
import { planOf, viewJob } from '../../../../src/rdd/watch.ts'

const jobId = 's/1'
const job = { name: 'n', leader: 'old', requester: 'c', action: 'count', resumed: false, stages: [] }
const started = { v: 1, jobId, term: 1, seq: 0, timeMs: 1_000, type: 'job-started', ...job }

/** The leader of term 1 does not answer, and the other peer has only the job's start. */
function meshWith(listed, leads) {
  const members = [
    { peerId: 'old', role: 'voter', state: 'dead' },
    { peerId: 'new', role: 'leader', state: 'alive' },
  ]
  return {
    callAttached: type =>
      Promise.resolve({
        head:
          type === listJobs ? { jobs: [{ jobId, startedMs: 1_000, ...listed }] } : { leader: 'new', members },
      }),
    callPeer(peer, _type, { after }) {
      if (peer === 'old')
        return Promise.reject(new ShoalError('TIMEOUT', { what: 'events', afterMs: 1 }, 'silent'))
      const text = after === undefined ? `${JSON.stringify(started)}\n` : ''
      return Promise.resolve({ head: { more: false, leads }, body: bodyOf(Buffer.from(text)) })
    },
  }
}

test.for([
  [{ status: 'done' }, undefined],
  [
    { status: 'failed', code: 'TASK_FAILED', reason: 'boom' },
    { code: 'TASK_FAILED', message: 'boom' },
  ],
  [
    { status: 'cancelled', reason: 'enough' },
    { code: 'JOB_CANCELLED', message: 'enough' },
  ],
])('an end event lost with the leader is reconstructed from the job list: %o', async ([listed, error]) => {
  const mesh = meshWith({ ...listed, endedMs: 1_500 }, 2)
  const { events } = await jobHistory(mesh, jobId)
  expect(viewJob(jobId, events)).toMatchObject({
    status: listed.status,
    endedMs: 1_500,
    error,
    gaps: [{ term: 1 }],
  })
  expect(await Array.fromAsync(followJobEvents(mesh, jobId, { follow: true }))).toEqual(events)
})

test('no end event is added while the job runs, or while its leader can still write one', async () => {
  for (const mesh of [meshWith({ status: 'running' }, 2), meshWith({ status: 'done', endedMs: 1_500 }, 1)])
    expect((await jobHistory(mesh, jobId)).events).toEqual([started])
})

test('the plan of a query shows no result size when events are missing', async () => {
  const { events } = await jobHistory(meshWith({ status: 'done', endedMs: 1_500 }, 2), jobId)
  const query = {
    text: 'from t',
    steps: [{ how: 'whole', what: 'scan', tasks: 1, inputs: [] }],
    resultStep: 0,
  }
  const start = { ...started, query, stages: [{ id: 0, tasks: 1 }] }
  const stepOf = (...all) => planOf(viewJob(jobId, all)).steps[0]
  const figures = { ...sumsOf([]), outRecords: 7, durationMs: 1 }
  const task = { ...started, type: 'task-ended', seq: 1, stage: 0, partition: 0, outcome: 'done', figures }
  expect(stepOf(start, task, { ...events[1], seq: 2 })).toHaveProperty('rows', 7)
  expect(stepOf(start, events[1])).not.toHaveProperty('rows')
  const resumed = { ...start, term: 2, resumed: true }
  expect(stepOf(start, resumed, { ...events[1], term: 2, seq: 1 })).not.toHaveProperty('rows')
})
