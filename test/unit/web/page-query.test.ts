import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type {
  JobTimes,
  ListedJob,
  QueryPlan,
  StageTimes,
  StepProfile,
} from '../../../src/web/api/api-types.ts'
import { stageTimesOf } from '../../../src/web/api/stage-times.ts'
import { entriesByBatch, entriesOf, matchesSearch } from '../../../src/web/page/model/queries.ts'
import { costText } from '../../../src/web/page/query/cost-text.ts'
import { queryCosts, type Cost } from '../../../src/web/page/query/query-costs.ts'
import { taskParts } from '../../../src/web/page/query/task-parts.ts'
import { JobScript } from '../../support/rdd/job-script.ts'
import { runs } from '../../support/seeds.ts'

function job(step: number, startedMs: number, endedMs: number, more: Partial<ListedJob> = {}): ListedJob {
  const query = { id: 's/q1', text: 'DataFrame collect', leadMs: 0, tasks: 1, step }
  return {
    jobId: `s/${step}`,
    name: 'sql',
    requester: 'c',
    relay: 'p',
    status: 'done',
    startedMs,
    endedMs,
    query,
    ...more,
  }
}

function ran(fromMs: number, toMs: number, more: Partial<StageTimes> = {}): StageTimes[] {
  const taskMs = toMs - fromMs
  return [
    { id: 0, label: 'sql', lines: [], isStep: true, taskMs, busy: [[fromMs, toMs]], unfinished: [], ...more },
  ]
}

function profile(operators: Record<string, number>, more: Partial<StepProfile> = {}): StepProfile {
  return {
    operators: Object.entries(operators).map(([name, ms]) => ({ name, detail: '', rows: 1, ms })),
    udfs: [],
    spilledBytes: 0,
    ...more,
  }
}

const udfOf = (ms: number) => ({ udfs: [{ name: 'f() at a.ts:3', calls: 5, ms }] })

function costsOf(endMs: number, ...jobs: [ListedJob, JobTimes?][]): [string, number][] {
  const times = new Map(jobs.flatMap(([{ jobId }, each]) => (each ? [[jobId, each] as const] : [])))
  const costs = queryCosts(
    [0, endMs],
    jobs.map(([each]) => each),
    times,
  )
  return costs.map(({ kind, name = kind, ms }) => [name, Math.round(ms)])
}

describe('the time of a query', () => {
  test('is divided into planning, waiting, fetching, operators, udfs and results, largest first', () => {
    const times = {
      stages: ran(1_300, 9_300),
      profile: profile({ scan: 100, project: 5_050 }, { ...udfOf(5_000), fetchMs: 2_000, memoryWaitMs: 600 }),
    }
    expect(costsOf(9_500, [job(0, 1_000, 9_500), times])).toEqual([
      ['udf', 5_000],
      ['fetch', 2_000],
      ['planning', 1_000],
      ['memory', 600],
      ['waiting', 300],
      ['rest', 250],
      ['results', 200],
      ['scan', 100],
      ['project', 50],
    ])
  })

  test('is shared by tasks and steps that run at once, and a step that waits for another costs nothing', () => {
    const first = { stages: ran(0, 600, { taskMs: 2_400 }), profile: profile({ scan: 1_800, join: 600 }) }
    const second = { stages: ran(200, 1_000), profile: profile({ sort: 800 }) }
    expect(costsOf(1_000, [job(0, 0, 600), first], [job(1, 0, 1_000), second])).toEqual([
      ['sort', 600],
      ['scan', 300],
      ['join', 100],
    ])
  })

  test('has rows for a running step, a cancelled one, one without events, and one without operators', () => {
    const cancelled = { stages: ran(0, 0, { unfinished: [[100, 400]] }) }
    expect(
      costsOf(
        1_500,
        [job(0, 0, 400, { status: 'cancelled' }), cancelled],
        [job(1, 400, 600), {}],
        [job(2, 600, 1_000), { stages: ran(600, 1_000), profile: profile({}) }],
        [job(3, 1_000, 0, { status: 'running', endedMs: undefined })],
      ),
    ).toEqual([
      ['running', 500],
      ['tasks', 400],
      ['unfinished', 300],
      ['unknown', 200],
      ['waiting', 100],
    ])
  })

  test('adds up to its elapsed time, whatever the clocks and profiles say', async () => {
    const ms = fc.nat(1_000)
    const step = fc.record({
      from: ms,
      length: ms,
      taskFrom: ms,
      taskLength: ms,
      scan: ms,
      udf: ms,
      fetchMs: ms,
    })
    await fc.assert(
      fc.property(fc.array(step), ms, (steps, endMs) => {
        const jobs = steps.map(({ from, length }, at) => job(at, from, from + length))
        const times = steps.map(({ taskFrom, taskLength, scan, udf, fetchMs }, at): [string, JobTimes] => [
          `s/${at}`,
          {
            stages: ran(taskFrom, taskFrom + taskLength),
            profile: profile({ scan }, { ...udfOf(udf), fetchMs }),
          },
        ])
        const costs = queryCosts([0, endMs], jobs, new Map(times))
        expect(costs.reduce((sum, cost) => sum + cost.ms, 0)).toBeCloseTo(endMs)
        expect(costs.filter(cost => !(cost.ms >= 0))).toEqual([])
      }),
      { numRuns: runs(50, 2_000) },
    )
  })

  test.for([
    ['its caller, not a longer join', { join: 900, project: 510 }, 1_410, [900, 10, 500]],
    ['the filter that calls it', { project: 20, filter: 520 }, 540, [20, 20, 500]],
    ['the threads that all wait for it', { scan: 0, project: 2_000 }, 510, [0, 10, 500]],
  ] as const)("a udf's time is taken from %s", ([, operators, taskMs, expected]) => {
    const parts = taskParts(profile(operators, udfOf(500)), taskMs).filter(({ count }) => count !== undefined)
    expect(parts.map(part => Math.round(part.taskMs))).toEqual(expected)
  })

  test('counts a task from when its worker began it', () => {
    const events = new JobScript([3])
      .leads(0, 'p1')
      .runs(100, 400, 'p1', 0, 0)
      .runs(200, 500, 'p2', 0, 1)
      .runs(700, 900, 'p1', 0, 2)
      .ends(900)
      .events()
    const [stage] = stageTimesOf('made/1', events)
    expect(stage!.taskMs).toBe(800)
    expect(stage!.busy.map(interval => interval.map(ms => ms - events[0]!.timeMs))).toEqual([
      [100, 500],
      [700, 900],
    ])
  })
})

describe('the lines of a cost', () => {
  const computes = [{ name: 'key', calls: ['upper', 'sha256'] }, { calls: ['md5'] }]
  const plan: QueryPlan = {
    text: '',
    steps: [{ how: 'whole', what: '', tasks: 1, inputs: [], operations: ['scan'], computes }],
    frameLines: [
      { operator: 'join', site: 'a.ts:2' },
      { operator: 'project', site: 'a.ts:3', column: { name: 'hash', calls: ['sha256'] } },
      { operator: 'project', site: 'a.ts:4', column: { name: 'key', calls: ['toUpperCase'] } },
      { operator: 'project', site: 'a.ts:5', column: { name: 'later', calls: ['round'] } },
    ],
  }
  const operator = (name: string, detail = ''): Cost => ({
    kind: 'operator',
    name,
    detail,
    ms: 1,
    job: job(0, 0, 1),
  })

  test('a projection has the columns of its step, including those that were inlined', () => {
    expect(costText(operator('project'), plan)).toMatchObject({
      code: 'hash: sha256() at a.ts:3; key: toUpperCase() at a.ts:4; md5()',
      hasLine: true,
      place: 'Step 1: scan',
    })
  })

  test('another operator has the lines that ask for it, if there are any', () => {
    expect(costText(operator('join', 'id = id'), plan)).toMatchObject({
      code: 'id = id at a.ts:2',
      hasLine: true,
    })
    expect(costText(operator('sort', 'id'), plan)).toMatchObject({ code: 'id', hasLine: false })
  })
})

describe('a query is found by any of its jobs', () => {
  const batch = { checkpoint: 'load', id: 'new', number: 3 }
  const entries = entriesOf(
    [
      job(0, 0, 1, { paths: ['/tables/sales'], batch }),
      job(1, 1, 2, { paths: ['/out'] }),
      job(2, 2, 3, { query: undefined, batch: { ...batch, id: 'old' } }),
      job(3, 3, 4, { query: undefined }),
    ],
    5,
  )

  test.for([
    ['Sales /out', ['s/q1']],
    ['load', ['s/q1', 's/2']],
    ['sales other', []],
  ] as const)('in a search for %s', ([search, ids]) => {
    expect(entries.filter(entry => matchesSearch(entry, search)).map(({ jobId }) => jobId)).toEqual(ids)
  })

  test('for its batch, but not for an earlier checkpoint of that name', () => {
    expect([...entriesByBatch(entries, 'new')]).toMatchObject([[3, [{ jobId: 's/q1' }]]])
    expect(entriesByBatch(entries, undefined).size).toBe(0)
  })
})
