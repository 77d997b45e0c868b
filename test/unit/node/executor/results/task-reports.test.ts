import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { ShoalError, silentLogger, type PeerId } from '../../../../../src/base/index.ts'
import { EXECUTOR } from '../../../../../src/node/config.ts'
import { TaskReports } from '../../../../../src/node/executor/results/task-reports.ts'
import { tasksEnded, type EndedOutcome } from '../../../../../src/rdd/index.ts'
import { MemoryNetwork, type MemoryTransport } from '../../../../support/net/memory-transport.ts'
import { waitFor } from '../../../../support/wait-for.ts'

const WORKERS = 3

let leader: MemoryTransport
let reports: TaskReports
let closing: AbortController
let known: PeerId | undefined
/** Partitions of each message. */
let messages: number[][]
let answer: () => Promise<void>

let rttMs: number

beforeEach(() => {
  rttMs = 0.2
  const network = new MemoryNetwork()
  leader = network.join('leader')
  known = leader.self
  messages = []
  answer = () => Promise.resolve()
  leader.handle(tasksEnded, async ({ head }) => {
    messages.push(head.tasks.map(({ id }) => id.partition))
    await answer()
    return {}
  })
  closing = new AbortController()
  reports = new TaskReports({
    transport: Object.assign(network.join('executor'), { linkTo: () => ({ rttMs }) }),
    leader: () => known,
    term: () => 1,
    takeRates: () => [],
    workers: WORKERS,
    signal: closing.signal,
    log: silentLogger,
  })
})

afterEach(() => {
  closing.abort()
})

function add(partition: number, text = '', queued = 0): void {
  const outcome: EndedOutcome = {
    type: 'failed',
    error: { code: 'TASK_FAILED', message: text, details: {} },
  }
  reports.add({ jobId: 's/1', id: { stage: 0, partition, attempt: 0, term: 1 }, outcome }, [], queued)
}

test('tasks that end while a report is in flight are batched into the next, in order and once each', async () => {
  const first = Promise.withResolvers<void>()
  answer = () => first.promise
  add(0)
  await waitFor('the first report', () => messages.length === 1)
  for (let partition = 1; partition < 100; partition++) add(partition)
  first.resolve()
  await waitFor('the others', () => messages.flat().length === 100)
  expect(messages).toHaveLength(2)
  expect(messages.flat()).toEqual(Array.from({ length: 100 }, (_, i) => i))
  // A task that ends after the queue has drained is still reported.
  add(100)
  await waitFor('the last', () => messages.flat().includes(100))
})

test('reports to a distant leader are pipelined, and failed ones are retried in order', async () => {
  rttMs = 150
  const late = Promise.withResolvers<void>()
  answer = () => late.promise
  for (let partition = 0; partition < 3; partition++) {
    add(partition)
    await waitFor('its message', () => messages.length > partition)
  }
  answer = () => Promise.resolve()
  late.reject(new ShoalError('NOT_LEADER', { term: 1 }))
  await waitFor('the repetition', () => messages.length > 3)
  expect(messages).toEqual([[0], [1], [2], [0, 1, 2]])
})

test('reports too large for one message are sent separately', async () => {
  const long = 'x'.repeat(EXECUTOR.reportBytesMax)
  for (let partition = 0; partition < 3; partition++) add(partition, long)
  await waitFor('all of them', () => messages.flat().length === 3)
  expect(messages).toEqual([[0], [1], [2]])
})

test('a report that reached no leader is sent to the next leader', async () => {
  known = undefined
  add(0)
  answer = () => Promise.reject(new ShoalError('NOT_LEADER', { term: 1 }))
  known = leader.self
  await waitFor('the refusal', () => messages.length > 0)
  answer = () => Promise.resolve()
  add(1)
  await waitFor('both', () => messages.some(partitions => partitions.includes(1)))
  const last = messages.findLast(partitions => partitions.includes(1))!
  expect(last).toEqual([0, 1])
})

test('reports are batched while tasks are queued, and sent in time for the leader to refill the queue', async () => {
  const { refillTasks } = EXECUTOR
  for (let partition = 0; partition < 2 * refillTasks; partition++) {
    add(partition, '', WORKERS * refillTasks)
  }
  await waitFor('the report', () => messages.length > 0)
  expect(messages).toHaveLength(1)
  expect(messages[0]).toHaveLength(2 * refillTasks)
  add(100, '', 1)
  await waitFor('what waited for nothing', () => messages.length === 2)
})

test('reports are delayed while the task queue is long, and sent once it is short', async () => {
  const { refillTasks, reportLingerMs } = EXECUTOR
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  add(0, '', WORKERS * refillTasks + 1)
  await vi.advanceTimersByTimeAsync(reportLingerMs)
  await new Promise(setImmediate)
  add(1, '', WORKERS * refillTasks)
  await vi.advanceTimersByTimeAsync(reportLingerMs)
  vi.useRealTimers()
  await waitFor('the report', () => messages.length > 0)
  expect(messages).toEqual([[0, 1]])
})
