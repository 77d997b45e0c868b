import { beforeEach, expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { AttachedListener } from '../../../../src/node/jobs/leader/job-listener.ts'
import { jobUpdate, type JobChange, type JobEvent } from '../../../../src/rdd/index.ts'

const base = { v: 1, jobId: 's/1', term: 1, seq: 0, timeMs: 0 } as const

function progress(started: number): JobEvent {
  return { ...base, type: 'progress', name: '', progress: { stages: [], started, retried: 0, executors: 1 } }
}

const REATTACHED: JobEvent = { ...base, type: 'reattached', name: 'there' }
const TOTALS = { tasks: 3, retried: 1 }

/** For each sent message: `relay: state`, then its events. */
let sent: unknown[][]
let onTheirWay: (() => void)[]
let recorded: JobChange[]
let relay: string
let isActive: boolean
let listener: AttachedListener

function arrive(): void {
  for (const resolve of onTheirWay.splice(0)) resolve()
}

beforeEach(() => {
  sent = []
  recorded = []
  onTheirWay = []
  relay = 'a'
  isActive = true
  listener = new AttachedListener({
    jobId: 's/1',
    term: 1,
    requester: () => ({ client: 'c', relay, epoch: 0 }),
    isActive: () => isActive,
    record: change => recorded.push(change),
    deliver: async (to, type, head) => {
      const { state, events = [] } = jobUpdate.request.parse(head)
      sent.push([`${to.relay}: ${state}`, ...events])
      await new Promise<void>(resolve => onTheirWay.push(resolve))
      return type.reply.parse({})
    },
    log: silentLogger,
  })
})

test('only one progress message is in flight; the latest one then goes to the current relay', async () => {
  listener.progress(progress(1))
  listener.progress(progress(2))
  listener.event(REATTACHED)
  listener.progress(progress(3))
  expect(sent).toEqual([['a: running', progress(1)]])
  relay = 'b'
  arrive()
  await vi.waitFor(() => expect(sent).toHaveLength(2), 10_000)
  expect(sent[1]).toEqual(['b: running', REATTACHED, progress(3)])
})

test('no progress is sent after a job has ended', async () => {
  listener.progress(progress(1))
  listener.progress(progress(2))
  isActive = false
  listener.done(TOTALS, progress(3))
  arrive()
  await new Promise(resolve => setImmediate(resolve))
  expect(sent).toEqual([
    ['a: running', progress(1)],
    ['a: done', progress(3)],
  ])
})

test('a requester that got no progress gets no end message, and unsent events only if a stage was skewed', () => {
  listener.event(REATTACHED)
  listener.done(TOTALS, progress(3))
  expect(sent).toEqual([])
  expect(recorded).toEqual([{ type: 'job-end', jobId: 's/1', status: 'done', ...TOTALS }])
  expect(listener.unsent()).toEqual([])
  const skew = [{ partition: 0, of: 'records', value: 9, median: 1, times: 9, largestGroup: 9 } as const]
  const ended: JobEvent = {
    ...base,
    type: 'stage-ended',
    stage: 0,
    outcome: 'done',
    durationMs: 1,
    finished: 1,
    skew,
  }
  listener.event(ended)
  expect(listener.unsent()).toEqual([REATTACHED, ended])
})
