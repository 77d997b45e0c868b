import { beforeEach, describe, expect, test } from 'vitest'
import { ShoalError } from '../../../../src/base/errors.ts'
import type { RDD } from '../../../../src/rdd/dataset/rdd.ts'
import { LocalFiles } from '../../../../src/rdd/local/local-files.ts'
import { LocalRunner } from '../../../../src/rdd/local/local-runner.ts'
import { decodePlan, encodePlan } from '../../../../src/rdd/messages/plan-codec.ts'
import type { Plan } from '../../../../src/rdd/plan/plan.ts'
import { planStages } from '../../../../src/rdd/plan/planner.ts'
import { runOnceStages } from '../../../../src/rdd/plan/graph/run-once.ts'
import { fragmentSource } from '../../../../src/sql/worker.ts'
import { SqlContext } from '../../../../src/sql/index.ts'

/** For each job that was submitted, whether each of its stages may get speculative attempts. */
let jobs: boolean[][]

beforeEach(() => {
  jobs = []
})

function submitted(sent: Plan): void {
  const plan = decodePlan(encodePlan(sent))
  const stages = planStages(plan)
  const once = runOnceStages(plan, stages)
  jobs.push(stages.map(({ id }) => !once.includes(id)))
}

function contextOf(options: { speculation?: boolean } = {}): SqlContext {
  const files = new LocalFiles()
  const runner = new (class extends LocalRunner {
    override run(...given: Parameters<LocalRunner['run']>): ReturnType<LocalRunner['run']> {
      submitted(given[0])
      return super.run(...given)
    }
  })({ files }, fragmentSource)
  const unknown = (): Promise<never> => Promise.reject(new ShoalError('JOB_UNKNOWN', { job: 'a/1' }))
  const detach = async (plan: Plan) => {
    submitted(plan)
    return { jobId: 'a/1', status: unknown, wait: unknown, result: unknown, cancel: unknown, resume: unknown }
  }
  return new SqlContext({ ...options, runner, files, detacher: { detach }, defaultPartitions: 2 })
}

describe('stages with side effects get no speculative attempts', () => {
  test.each<[string, (numbers: RDD<number>) => Promise<unknown>, boolean[]]>([
    ['map', rdd => rdd.map(n => n).count(), [true]],
    ['forEach', rdd => rdd.repartition(2).forEach(() => {}), [true, false]],
    ['forEachPartition', rdd => rdd.forEachPartition(() => {}), [false]],
    ['forEachAsync', rdd => rdd.forEachAsync(() => {}), [false]],
    ['detached forEach', rdd => rdd.detached().forEach(() => {}), [false]],
    ['detached forEachPartition', rdd => rdd.detached().forEachPartition(() => {}), [false]],
    ['mapAsync before a shuffle', rdd => rdd.mapAsync(String).distinct().count(), [false, true]],
    ['flatMapAsync after a shuffle', rdd => rdd.distinct().flatMapAsync(String).count(), [true, false]],
    ['mapBatches', rdd => rdd.mapBatches(rows => rows).count(), [false]],
    ['pipe in a union', rdd => rdd.union(rdd.pipe('cat')).coalesce(1).count(), [false]],
    ['mapAsync before a cache', rdd => rdd.mapAsync(String).cache().saveAsTextFile('/out'), [false]],
  ])('%s', async (_name, action, stages) => {
    await action(contextOf().range(4))
    expect(jobs).toEqual([stages])
  })
})

describe.each<[string, (mesh: SqlContext, options: { speculation?: boolean }) => Promise<unknown>]>([
  ['a sort with indexes', (mesh, options) => mesh.range(9).sortBy(String).zipWithIndex().collect(options)],
  ['a save', (mesh, options) => mesh.range(9).keyBy(String).saveAsCsv('/out', options)],
  ['a local checkpoint', (mesh, options) => mesh.range(9).localCheckpoint(options)],
  ['a detached save', (mesh, options) => mesh.range(9).zipWithIndex().detached(options).saveAsCsv('/out')],
  [
    'a query',
    (mesh, options) => mesh.sql('from t', { tables: { t: mesh.range(9).map(n => ({ n })) } }).count(options),
  ],
])('all jobs of %s', (_name, action) => {
  test.each([
    [{}, { speculation: false }, false],
    [{ speculation: false }, {}, false],
    [{ speculation: false }, { speculation: true }, true],
  ])('with the default %j and the option %j speculate: %s', async (defaults, options, expected) => {
    await action(contextOf(defaults), options)
    expect(new Set(jobs.flat())).toEqual(new Set([expected]))
  })
})
