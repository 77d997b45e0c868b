import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { JobEvent } from '../../../src/index.ts'
import { sumsOf } from '../../../src/rdd/events/stage-sums.ts'
import { insideOf, plannedStages, planStages, sketch } from '../../../src/rdd/index.ts'
import { createLocal } from '../../../src/sql/index.ts'
import { planLayout } from '../../../src/web/page/drawings/plan-layout.ts'
import { chaptersOf } from '../../../src/web/page/model/chapters.ts'
import { JobRecorder } from '../../../src/web/page/model/job-recorder.ts'
import { leaderAt, runningAt, tasksAt } from '../../../src/web/page/model/replay.ts'
import { workerTimeOf, jobSummary } from '../../../src/web/page/model/job-summary.ts'
import { JobScript } from '../../support/rdd/job-script.ts'
import { initialState, iterated, ITERATIONS, SHUFFLED_STEPS } from '../../support/rdd/loops.ts'
import { runs } from '../../support/seeds.ts'

function replayOf(events: JobEvent[], workers = 1, nowMs = 0) {
  const recorder = new JobRecorder('made/1')
  recorder.add(events)
  return recorder.replay({ nameOf: id => id, workersOf: () => workers, listed: undefined, nowMs })!
}

/** When p1 dies it has finished task 0, runs task 2, and has task 3 waiting. */
const TAKEN_OVER = new JobScript([4, 1])
  .leads(0, 'p1')
  .runs(0, 1_000, 'p1', 0, 0)
  .runs(0, 1_000, 'p2', 0, 1)
  .gives(10, 'p1', 0, 2)
  .gives(10, 'p1', 0, 3)
  .leads(2_000, 'p2', {
    former: { peer: 'p1', heardMs: 1_500, isDead: true },
    found: { done: [[[1, 1]], []], running: [] },
  })
  .say(2_000, 'executor-lost', { peer: 'p1', attempts: 0 })
  .runs(2_100, 3_000, 'p2', 0, 0)
  .runs(3_000, 4_000, 'p2', 0, 2)
  .runs(4_000, 5_000, 'p2', 0, 3)
  .runs(5_000, 6_000, 'p2', 1, 0)
  .ends(6_000)
  .events()

test('the replay of a leader failover shows lost tasks, the time without a leader, and reruns', () => {
  const replay = replayOf(TAKEN_OVER)
  expect(jobSummary(replay)).toBe(
    '5 tasks in two stages on two peers. p1, the leader, was lost at 1.5 s; p2 took over 500 ms later. Two tasks ran again, and the result is complete.',
  )
  expect(
    [1_200, 1_700, 2_500, 6_000].map(atMs => [
      leaderAt(replay, atMs),
      tasksAt(replay, replay.stages[0]!, atMs).join(' '),
    ]),
  ).toEqual([
    ['p1', 'done done running waiting'],
    [undefined, 'lost done lost waiting'],
    ['p2', 'running done lost waiting'],
    ['p2', 'done done done done'],
  ])
  expect(runningAt(replay, 6_000)).toEqual([])
  expect(workerTimeOf(replay)).toMatchObject({ usefulMs: 4_900, lostMs: 1_500, idleMs: 1_100 })
  expect(
    chaptersOf(replay)
      .map(({ idea }) => idea)
      .join(' '),
  ).toBe('plan tasks death election inventory again shuffle end')
})

test('a replay reports missing events of the first leader, and counts the tasks its successor found', () => {
  const replay = replayOf(TAKEN_OVER.filter(({ term }) => term === 2))
  expect(replay.missing).toEqual([expect.stringContaining('its events are with p1')])
  expect(tasksAt(replay, replay.stages[0]!, 550)).toEqual(['waiting', 'done', 'waiting', 'waiting'])
})

test('time without a leader counts toward the stage, and does not shift attempts that ended during it', () => {
  const attempt = { stage: 0, partition: 0, attempt: 0, attemptTerm: 1, peer: 'p2' }
  const figures = { ...sumsOf([]), durationMs: 1_000, largestGroup: 0, startedMs: 2_000, worker: 0 }
  const script = new JobScript([1])
    .leads(0, 'p1')
    .say(100, 'stage-started', { stage: 0, tasks: 1, again: false })
    .gives(100, 'p2', 0, 0)
    .leads(3_000, 'p2', { found: { done: [[]], running: [attempt] } })
    .say(3_000, 'task-ended', { ...attempt, outcome: 'done', leaderMs: 0, figures })
    .say(3_100, 'stage-ended', { stage: 0, outcome: 'done', durationMs: 100, finished: 1 })
  expect(replayOf(script.events()).stages).toMatchObject([
    { durationMs: 3_000, attempts: [{ fromMs: 100, toMs: 1_100 }] },
  ])
})

test.each([1, 4, 8])('a peer with %i workers runs that many of its assigned tasks', workers => {
  const script = new JobScript([20]).leads(0, 'p1')
  for (let task = 0; task < 20; task++) script.gives(0, 'p1', 0, task)
  expect(runningAt(replayOf(script.events(), workers, 500), 500)).toHaveLength(workers)
})

test('timeline bars of one worker never overlap, and no finished or failed attempt is omitted', async () => {
  const attempt = fc.tuple(
    fc.nat(300),
    fc.nat(60),
    fc.nat(2),
    fc.constantFrom('done', 'failed', 'lost', 'cancelled', 'running'),
  )
  const property = fc.property(fc.array(attempt, { maxLength: 40, size: 'max' }), attempts => {
    const script = new JobScript([40]).leads(0, 'p1')
    for (const [partition, [atMs, lengthMs, worker, outcome]] of attempts.entries()) {
      if (outcome === 'done') script.runs(atMs, atMs + lengthMs, 'p1', 0, partition, worker)
      else script.gives(atMs, 'p1', 0, partition)
      if (outcome !== 'done' && outcome !== 'running')
        script.say(atMs + lengthMs, 'task-ended', {
          stage: 0,
          partition,
          attempt: 0,
          peer: 'p1',
          outcome,
          leaderMs: 0,
        })
    }
    const replay = replayOf(script.events(), 3, 400)
    expect(replay.lanes.length).toBeLessThanOrEqual(3)
    for (const lane of replay.lanes) {
      const times = lane.attempts.flatMap(({ fromMs, toMs }) => [fromMs, toMs])
      expect(times).toEqual(times.toSorted((a, b) => a - b))
    }
    for (const kind of ['done', 'failed'])
      expect(replay.attempts.filter(({ outcome }) => outcome === kind)).toHaveLength(
        attempts.filter(each => each[3] === kind).length,
      )
  })
  await fc.assert(property, { seed: 16, numRuns: runs(60, 2_000) })
})

test('the plan of a loop that joins its state with itself has one box for each stage', async () => {
  const plan = await sketch(insideOf(iterated(initialState(createLocal()), SHUFFLED_STEPS.join)))
  const stages = plannedStages(plan, { stages: planStages(plan), cachedAt: {} })
  const events = new JobScript([]).leads(0, 'p1', { stages }).events()
  expect(planLayout(replayOf(events).stages, 1_000).boxes).toHaveLength(2 * ITERATIONS + 1)
})
