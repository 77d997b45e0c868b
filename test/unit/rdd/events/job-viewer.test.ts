import { describe, expect, test } from 'vitest'
import { humanCalls } from '../../../../src/base/units.ts'
import { viewJob } from '../../../../src/rdd/events/job-viewer.ts'
import { sumsOf } from '../../../../src/rdd/events/stage-sums.ts'
import { JobScript } from '../../../support/rdd/job-script.ts'

const FIGURES = { ...sumsOf([]), inRecords: 100, durationMs: 1, largestGroup: 0 }

/** A job of three tasks, each of which reads 100 rows and makes 8 calls. */
class Calling extends JobScript {
  constructor() {
    super([3])
    this.leads(0, 'a').say(0, 'stage-started', { stage: 0, tasks: 3, again: false })
  }

  attempt(partition: number, more: object = {}): this {
    const task = { stage: 0, partition, attempt: 0, peer: 'a', leaderMs: 1 }
    const done = { outcome: 'done', figures: FIGURES, calls: { finished: 8, failed: 0, retried: 0 } }
    return this.say(0, 'task-ended', { ...task, ...('outcome' in more ? {} : done), ...more })
  }

  counts(finished: number, running = 0): this {
    const calls = { finished, failed: 0, retried: 0, waiting: 0, running, perSecond: 2 }
    return this.say(0, 'stage-calls', { stage: 0, calls })
  }

  failsOver(done: number[]): this {
    return this.leads(0, 'b', { found: { done: [done.map(each => [each, each])], running: [] } })
  }

  shown() {
    const { sums, measured, calls } = viewJob('made/1', this.events()).stages[0]!
    return { rows: sums.inRecords, measured, calls: calls && humanCalls(calls) }
  }
}

describe('a stage counts each task once', () => {
  test('if a new leader repeats one', () => {
    const job = new Calling().attempt(0).attempt(1).counts(16).failsOver([0])
    expect(job.attempt(1).attempt(2).counts(16).ends(0).shown()).toEqual({
      rows: 300,
      measured: 3,
      calls: '24 calls finished, at least 8 repeated, 2/s',
    })
  })

  test('if an attempt fails', () => {
    const failed = { outcome: 'failed', calls: { finished: 5, failed: 1, retried: 0 } }
    const job = new Calling().attempt(0, failed).attempt(0, { attempt: 1 }).attempt(1).attempt(2)
    expect(job.counts(29).ends(0).shown().calls).toBe('24 calls finished, 6 repeated, 2/s')
  })

  test('if two leaders get the same report', () => {
    const job = new Calling().attempt(0).attempt(1).failsOver([0, 1]).attempt(1, { attemptTerm: 1 })
    expect(job.attempt(2).counts(16).ends(0).shown()).toMatchObject({
      rows: 300,
      calls: '24 calls finished, an unknown number repeated, 2/s',
    })
  })

  test("by its leader's totals, if the events of tasks were dropped", () => {
    const totals = { ...sumsOf([FIGURES, FIGURES, FIGURES]), taskMsMedian: 1, taskMsMax: 1 }
    const ended = { stage: 0, outcome: 'done', durationMs: 1, finished: 3, totals }
    expect(new Calling().attempt(0).counts(24).say(0, 'stage-ended', ended).ends(0).shown()).toEqual({
      rows: 300,
      measured: 3,
      calls: '24 calls finished, 2/s',
    })
  })
})

test('a count says so if the end of a task has died with a leader', () => {
  expect(new Calling().attempt(0).failsOver([0, 1]).attempt(2).counts(8).ends(0).shown()).toEqual({
    rows: 200,
    measured: 2,
    calls: 'at least 16 calls finished, an unknown number repeated, 2/s',
  })
})

test('no call runs once its job is over', () => {
  const job = new Calling().counts(4, 2)
  expect(job.shown().calls).toBe('4 calls finished, 2 running, 2/s')
  job.say(0, 'job-ended', { status: 'cancelled', durationMs: 0, started: 0, retried: 0 })
  expect(job.shown().calls).toBe('at least 4 calls finished, 2/s')
})
