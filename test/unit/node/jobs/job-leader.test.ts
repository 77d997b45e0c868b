import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { asPeerId, pack, ShoalError, silentLogger, raceAbort } from '../../../../src/base/index.ts'
import { JOB_LEADER } from '../../../../src/node/config.ts'
import { DeferredReplies } from '../../../../src/node/jobs/leader/deferred-replies.ts'
import { JobLeader } from '../../../../src/node/jobs/leader/job-leader.ts'
import { JobService } from '../../../../src/node/jobs/leader/job-service.ts'
import {
  checkSession,
  dropCached,
  encodePlan,
  forgetJob,
  inventory,
  noMetrics,
  runTasks,
  SCHEDULER,
  type Inventory,
  type JobChange,
  type JobChangeBatch,
} from '../../../../src/rdd/index.ts'
import { MemoryNetwork, type MemoryTransport } from '../../../support/net/memory-transport.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { SMALLEST_PLAN } from './smallest-plan.ts'

/** The default second is short on a machine that is busy with other tests. */
const WAIT = { timeout: 10_000 }

const PLAN = encodePlan(SMALLEST_PLAN)

let nowMs: number
let clockReads = 0
let meshVersion: number
let network: MemoryNetwork
let recorded: JobChange[]
let running: string[]
let record: (command: JobChangeBatch) => Promise<unknown>
let leader: JobLeader
let told: object[]

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  nowMs = 1_000
  meshVersion = 1
  network = new MemoryNetwork()
  recorded = []
  running = []
  told = []
  record = command => Promise.resolve(recorded.push(...command.changes))
  leader = leaderOf(network.join('leader'), [])
})

afterEach(() => {
  leader.stop()
  vi.useRealTimers()
})

function leaderOf(transport: MemoryTransport, live: string[], draining: string[] = []): JobLeader {
  return new JobLeader({
    transport,
    term: 3,
    holdersOf: () => [],
    meshVersion: () => meshVersion,
    livePeers: () => live.map(asPeerId),
    expectedPeers: () =>
      live.map(name => ({ peerId: asPeerId(name), name, draining: draining.includes(name) })),
    record: command => record(command),
    listedAsRunning: () => running,
    answers: new DeferredReplies(),
    events: { append: events => told.push(...events), releaseJobs: () => {} },
    deliver: () => Promise.reject(new ShoalError('UNREACHABLE', { peer: 'client' })),
    clock: {
      nowMs() {
        clockReads += 1
        return nowMs
      },
    },
    log: silentLogger,
  })
}

/** Advances time tick by tick, so that the leader sees no pause. */
async function pass(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += JOB_LEADER.tickMs) {
    nowMs += JOB_LEADER.tickMs
    await vi.advanceTimersByTimeAsync(JOB_LEADER.tickMs)
  }
}

/** Each tick reads the clock. A count of timers would include those of other test files, which share the process. */
async function isTicking(): Promise<boolean> {
  const before = clockReads
  await pass(JOB_LEADER.tickMs)
  return clockReads > before
}

function submit(accepted: number[] = []): void {
  const requester = { client: 'client', relay: 'relay', epoch: 0 }
  void leader.submit({ jobId: 's/1', name: 'job', session: 's', planHash: 'h', requester, accepted }, PLAN)
}

test('a job ends when its lease expires, but a pause of the leader does not count towards the lease', async () => {
  leader.start()
  submit()
  nowMs += 10 * SCHEDULER.leaseMs
  await vi.advanceTimersByTimeAsync(JOB_LEADER.tickMs)
  expect(leader.list()).toHaveLength(1)
  await pass(SCHEDULER.leaseMs + JOB_LEADER.tickMs)
  expect(leader.list()).toEqual([])
})

test('a job started right after a leader pause does not get a negative duration', async () => {
  leader.start()
  nowMs += 10 * JOB_LEADER.stallMs
  submit()
  await pass(JOB_LEADER.tickMs)
  await leader.cancel('s/1', 'enough')
  expect(told.at(-1)).toMatchObject({ type: 'job-ended', durationMs: JOB_LEADER.tickMs })
})

test('a query that is cancelled between two steps cannot start its next job', async () => {
  leader.start()
  await leader.cancel('s/q1', 'enough')
  const requester = { client: 'client', relay: 'relay', epoch: 0 }
  const query = { id: 's/q1', text: 'select 1', leadMs: 0, tasks: 1 }
  const next = { jobId: 's/2', name: 'job', session: 's', planHash: 'h', requester, accepted: [], query }
  await expect(leader.submit(next, PLAN)).rejects.toMatchObject({
    code: 'JOB_CANCELLED',
    details: { reason: 'enough' },
  })
  expect(leader.list()).toEqual([])
})

test('the end of a job never reaches the log before its start, however slow the log is', async () => {
  const slow = Promise.withResolvers<void>()
  record = async command => {
    if (command.changes.some(({ type }) => type === 'job-start')) await slow.promise
    recorded.push(...command.changes)
  }
  leader.start()
  // All its results are already accepted, so it ends on submission.
  submit([0])
  void leader.close('s/1')
  await vi.advanceTimersByTimeAsync(JOB_LEADER.lingerMs)
  slow.resolve()
  await vi.waitFor(() => expect(recorded.map(({ type }) => type)).toEqual(['job-start', 'job-end']), WAIT)
})

test('a job of an earlier leader is marked as cancelled if its requester never returns', async () => {
  running = ['s/1']
  leader.stop()
  leader = leaderOf(network.join('next'), [])
  leader.start()
  await pass(SCHEDULER.leaseMs)
  expect(recorded).toEqual([])
  await pass(2 * JOB_LEADER.tickMs)
  const end = { type: 'job-end', jobId: 's/1', status: 'cancelled', reason: 'its requester is gone' }
  await vi.waitFor(() => expect(recorded).toContainEqual(expect.objectContaining(end)), WAIT)
  expect(told).toMatchObject([{ type: 'job-ended', error: { message: 'its requester is gone' } }])
})

test.each([7, 8])('a job that is done fails in the log only from mesh version 8 on (%i)', async version => {
  meshVersion = version
  leader.start()
  submit([0])
  leader.fail('s/1', { code: 'TASK_FAILED', message: 'no sum', details: {} })
  await leader.recorder.flush()
  const late = version === 8 ? [{ status: 'failed', reason: 'no sum', replacesDone: true }] : []
  expect(recorded).toMatchObject([{ type: 'job-start' }, { status: 'done' }, ...late])
  expect(told.at(-1)).toMatchObject({ type: 'job-ended', status: 'failed', error: { message: 'no sum' } })
})

test('a job of an earlier leader is not cancelled if its requester returns in time', async () => {
  running = ['s/1']
  leader.start()
  await pass(SCHEDULER.leaseMs / 2)
  submit()
  for (let renewals = 0; renewals < 8; renewals++) {
    leader.renew('s', ['s/1'], 1)
    await pass(SCHEDULER.leaseMs / 3)
  }
  await vi.waitFor(() => expect(recorded.map(({ type }) => type)).toEqual(['job-start']), WAIT)
})

test('a session has ended when its lease expires, or when a new leader has not heard of it for a whole lease', async () => {
  const hasEnded = () => ['unknown', 'known'].map(session => leader.sessionStatus(session).hasEnded)
  leader.start()
  await pass(SCHEDULER.leaseMs / 2)
  leader.renew('known', [], 0)
  expect([...hasEnded(), leader.sessionStatus('known').renewedMs]).toEqual([false, false, nowMs])
  await pass(SCHEDULER.leaseMs / 2)
  expect(hasEnded()).toEqual([true, false])
  await pass(SCHEDULER.leaseMs)
  expect(leader.sessionStatus('known')).toEqual({ hasEnded: true, renewedMs: undefined })
})

test('the session of a fenced attempt has ended at once, although it holds a lease', async () => {
  const transport = network.join('service')
  const fence = id => (id === 'fenced' ? new ShoalError('RUN_FENCED', { run: 'r', attempt: 1 }) : undefined)
  const service = new JobService({ transport, notLeader: () => ({ term: 3 }), meshVersion: () => 4, fence })
  service.start()
  service.lead(leader)
  for (const session of ['fenced', 'other']) {
    leader.renew(session, [], 0)
    const { head } = await transport.call(transport.self, checkSession, { session })
    expect(head.hasEnded).toBe(session === 'fenced')
  }
})

/** An executor that reports its inventory and records its commands. */
function executor(
  name: string,
  has: Partial<Inventory>,
  knows = 1,
): { forgotten: string[]; handed: number[] } {
  const told = { forgotten: [] as string[], handed: [] as number[] }
  const transport = network.join(name)
  transport.handle(inventory, async () => ({
    head: { workers: 1, meshVersion: knows },
    body: inPieces(pack({ sessions: [], kept: [], running: [], outputs: [], ...has })),
  }))
  transport.handle(forgetJob, ({ head }) => {
    told.forgotten.push(...head.jobIds)
    return {}
  })
  transport.handle(runTasks, ({ head }) => {
    told.handed.push(...head.tasks.map(({ id }) => id.partition))
    return {}
  })
  return told
}

async function* inPieces(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 100_000) yield bytes.subarray(at, at + 100_000)
}

test('an executor whose inventory exceeds the message head limit is still registered and gets tasks', async () => {
  const outputs = Array.from({ length: 20_000 }, (_, partition) => ({
    jobId: 's/1',
    id: { stage: 0, partition, attempt: 0, term: 2 },
    shuffle: { key: 's/0123456789abcdef0123456789abcdef', map: partition },
    checksum: 1,
    sizeBytes: 1,
  }))
  const told = executor('b', { outputs })
  leader = leaderOf(network.join('second'), ['b'])
  leader.start()
  submit()
  await vi.waitFor(() => expect(told.handed).toEqual([0]), WAIT)
})

test('an executor is told to forget the steps of a query together, and a step without successor after a while', async () => {
  const told = executor('b', {})
  leader = leaderOf(network.join('second'), ['b'])
  await leader.executors.refresh()
  vi.useRealTimers()
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] })
  const requester = { client: 'client', relay: 'relay', epoch: 0 }
  const forgottenAfter = async (jobId: string, hasNext: true | undefined) => {
    const query = { id: 's/q1', text: 'select 1', leadMs: 0, tasks: 1, hasNext }
    const queryPlan = { text: query.text, steps: [] }
    void leader.submit(
      { jobId, name: 'job', session: 's', planHash: 'h', requester, accepted: [], query, queryPlan },
      PLAN,
    )
    await vi.advanceTimersByTimeAsync(0)
    void leader.close(jobId)
    await vi.advanceTimersByTimeAsync(2 * JOB_LEADER.lingerMs)
    return told.forgotten.splice(0)
  }
  expect(await forgottenAfter('s/1', true)).toEqual([])
  expect(await forgottenAfter('s/2', undefined)).toEqual(['s/1', 's/2'])
  expect(await forgottenAfter('s/3', true)).toEqual([])
  await vi.advanceTimersByTimeAsync(JOB_LEADER.innerStepsLingerMs)
  expect(told.forgotten).toEqual(['s/3'])
})

test('an inventory may take longer than its timeout, as long as bytes arrive', async () => {
  vi.useRealTimers()
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] })
  const bytes = pack({ sessions: [], kept: [], running: [], outputs: [] })
  async function* slowly(): AsyncGenerator<Uint8Array> {
    for (const byte of bytes) {
      await vi.advanceTimersByTimeAsync((1.1 * JOB_LEADER.inventoryTimeoutMs) / bytes.length)
      yield Uint8Array.of(byte)
    }
  }
  network.join('b').handle(inventory, async () => ({ head: { workers: 1, meshVersion }, body: slowly() }))
  leader = leaderOf(network.join('second'), ['b'])
  await leader.executors.refresh()
  expect(leader.executors.has('b')).toBe(true)
})

test.each(['before', 'after'])(
  'an outdated executor that joins %s the version of the mesh rises gets no task',
  async when => {
    const [outdated, upgraded] = [executor('a', {}), executor('b', {}, 2)]
    if (when === 'after') meshVersion = 2
    leader = leaderOf(network.join('second'), ['a', 'b'])
    leader.start()
    await leader.executors.readyFor(PLAN)
    meshVersion = 2
    if (when === 'before') void leader.executors.refresh()
    submit()
    await vi.waitFor(() => expect(upgraded.handed).toEqual([0]), WAIT)
    expect(outdated.handed).toEqual([])
  },
)

test('executors are asked to forget a closed or cancelled job that this leader never knew', async () => {
  const told = executor('b', {})
  leader = leaderOf(network.join('second'), ['b'])
  leader.start()
  submit()
  await vi.waitFor(() => expect(told.handed).toEqual([0]), WAIT)
  void leader.close('of-an-earlier-leader/1')
  expect(() => leader.cancel('of-an-earlier-leader/2', 'stop')).toThrow('no job')
  await vi.waitFor(
    () => expect(told.forgotten).toEqual(['of-an-earlier-leader/1', 'of-an-earlier-leader/2']),
    WAIT,
  )
})

test('a distant executor receives prefetch hints for the buckets that its tasks will read', async () => {
  const local = createLocal()
  const run = vi.spyOn(local.runner, 'run')
  await local.range(0, 1, 1, 1).keyBy(String).partitionBy(4).coalesce(2).collect()
  const [plan] = run.mock.lastCall!
  const named: number[][] = []
  const far = network.join('far')
  const has = { sessions: [], kept: [], running: [], outputs: [] }
  far.handle(inventory, async () => ({ head: { workers: 1, meshVersion }, body: inPieces(pack(has)) }))
  far.handle(runTasks, ({ head: { jobId, output, tasks } }) => {
    const metrics = { ...noMetrics(), durationMs: 10 }
    for (const { id, prefetch = [] } of tasks) {
      if (output === undefined) named.push(prefetch.map(({ partition }) => partition))
      else {
        const outcome = { type: 'map-output', shuffle: output, checksum: 1, sizeBytes: 1, metrics } as const
        leader.tasksEnded(far.self, [{ jobId, id, outcome }], [])
      }
    }
    return {}
  })
  const transport = network.join('next')
  vi.spyOn(transport, 'linkTo').mockReturnValue({ rttMs: 150 })
  leader = leaderOf(transport, ['far'])
  leader.start()
  await vi.waitFor(() => expect(leader.executors.has('far')).toBe(true), WAIT)
  await pass(JOB_LEADER.tickMs)
  const requester = { client: 'client', relay: 'relay', epoch: 0 }
  const submission = { jobId: 's/1', name: 'job', session: 's', planHash: 'h', requester, accepted: [] }
  void leader.submit(submission, encodePlan(plan))
  await vi.waitFor(
    () =>
      expect(named).toEqual([
        [0, 1],
        [2, 3],
      ]),
    WAIT,
  )
})

test('the shuffle outputs of a query are dropped ten minutes after the last job that used them', async () => {
  const local = createLocal()
  const run = vi.spyOn(local.runner, 'run')
  await local.sql('from t', { tables: { t: local.sql('select 1') } }).collect()
  const [plan] = run.mock.lastCall!
  const dropped: string[] = []
  const transport = network.join('a')
  const has = { sessions: [], kept: [], running: [], outputs: [] }
  transport.handle(inventory, async () => ({ head: { workers: 0, meshVersion }, body: inPieces(pack(has)) }))
  transport.handle(dropCached, ({ head }) => {
    dropped.push(...head.shuffles!)
    return {}
  })
  leader = leaderOf(network.join('next'), ['a'])
  leader.start()
  await leader.executors.readyFor(PLAN)
  const requester = { client: 'client', relay: 'relay', epoch: 0 }
  void leader.submit(
    { jobId: 's/1', name: 'job', session: 's', planHash: 'h', requester, accepted: [] },
    encodePlan(plan),
  )
  nowMs += 700_000
  await pass(JOB_LEADER.tickMs)
  void leader.close('s/1')
  nowMs += 500_000
  await pass(JOB_LEADER.tickMs)
  expect(dropped).toEqual([])
  nowMs += 100_000
  await pass(JOB_LEADER.tickMs)
  const { fingerprint } = plan.nodes.find(({ op }) => op === 'shuffle')!
  await vi.waitFor(() => expect(dropped).toEqual([`s/${fingerprint}`]), WAIT)
})

test('an idle leader has no timer, until it gets a job or a member', async () => {
  const live: string[] = []
  leader = leaderOf(network.join('second'), live)
  leader.start()
  await pass(JOB_LEADER.tickMs)
  expect(await isTicking()).toBe(false)
  submit()
  expect(await isTicking()).toBe(true)
  await pass(SCHEDULER.leaseMs + JOB_LEADER.tickMs)
  expect([leader.list(), await isTicking()]).toEqual([[], false])
  live.push('late')
  leader.wake()
  await pass(4 * JOB_LEADER.tickMs)
  executor('late', {})
  await pass(4 * JOB_LEADER.tickMs)
  await expect.poll(async () => [leader.executors.has('late'), await isTicking()]).toEqual([true, false])
})

test('a drain takes effect when it is logged, without waiting for a tick', async () => {
  const leaving = executor('leaving', {})
  const other = executor('other', {})
  const draining: string[] = []
  leader = leaderOf(network.join('second'), ['leaving', 'other'], draining)
  await leader.executors.refresh()
  draining.push('leaving')
  leader.executors.checkDrains()
  submit()
  await vi.waitFor(() => expect([leaving.handed, other.handed]).toEqual([[], [0]]), { ...WAIT, interval: 1 })
})

test('tasks wait for a slow dial, and go to another executor when it fails', async () => {
  vi.useRealTimers()
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] })
  executor('dead', {})
  const other = executor('other', {})
  const transport = network.join('second')
  leader = leaderOf(transport, ['dead', 'other'])
  await leader.executors.refresh()
  vi.spyOn(transport, 'linkTo').mockReturnValue(undefined)
  const dial = Promise.withResolvers<never>()
  vi.spyOn(transport, 'call').mockImplementationOnce((_peer, _type, _head, options) =>
    options?.signal === undefined ? dial.promise : raceAbort(dial.promise, options.signal),
  )
  submit()
  await pass(4_000)
  expect(other.handed).toEqual([])
  dial.reject(new Error('no answer'))
  await pass(1_000)
  expect(other.handed).toEqual([0])
})
