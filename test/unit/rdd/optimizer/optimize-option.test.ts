import { describe, expect, test, vi } from 'vitest'
import { ShoalError } from '../../../../src/base/errors.ts'
import { attach } from '../../../../src/node/client/attach.ts'
import { Optimizer } from '../../../../src/rdd/optimizer/optimizer.ts'
import type { Plan } from '../../../../src/rdd/plan/plan.ts'
import { createLocal, type LocalDatasets } from '../../../../src/sql/index.ts'

interface Options {
  optimize?: boolean
}

const NOT_BOOLEAN: Options = JSON.parse('{ "optimize": "no" }')
const REFUSAL = { code: 'PLAN_INVALID', message: "optimize is true or false, not 'no'" }

const unknown = (): Promise<never> => Promise.reject(new ShoalError('JOB_UNKNOWN', { job: 'a/1' }))
const JOB = {
  jobId: 'a/1',
  status: unknown,
  wait: unknown,
  result: unknown,
  cancel: unknown,
  resume: unknown,
}

function contextOf(defaults: Options, detach = async () => JOB): LocalDatasets {
  return createLocal({
    ...defaults,
    defaultPartitions: 2,
    detacher: { detach },
    onWarning: expect.unreachable,
  })
}

describe.each<[string, (local: LocalDatasets, options: Options) => Promise<unknown>]>([
  ['a sort with indexes', (local, options) => local.range(9).sortBy(String).zipWithIndex().take(9, options)],
  ['a save', (local, options) => local.range(9).keyBy(String).saveAsCsv('/out', options)],
  ['a detached save', (local, options) => local.range(9).zipWithIndex().detached(options).saveAsCsv('/out')],
  ['explain', (local, options) => local.range(9).explain(options)],
])('%s', (_name, action) => {
  test.each([
    [{}, {}, true],
    [{}, { optimize: false }, false],
    [{ optimize: false }, {}, false],
    [{ optimize: false }, { optimize: true }, true],
  ])('with the default %j and the option %j uses the optimizer: %s', async (defaults, options, expected) => {
    using optimize = vi.spyOn(Optimizer.prototype, 'optimize')
    using preview = vi.spyOn(Optimizer.prototype, 'preview')
    await using local = contextOf(defaults)
    await action(local, options)
    expect(optimize.mock.calls.length + preview.mock.calls.length > 0).toBe(expected)
  })

  test('refuses a value that is not a boolean', async () => {
    await using local = contextOf({})
    await expect(async () => action(local, NOT_BOOLEAN)).rejects.toMatchObject(REFUSAL)
  })
})

test('a query refuses a value that is not a boolean', async () => {
  await using local = contextOf({})
  const table = local.sql('select 1')
  await expect(table.columns(NOT_BOOLEAN)).rejects.toMatchObject(REFUSAL)
  await expect(table.explain(NOT_BOOLEAN)).rejects.toMatchObject(REFUSAL)
  await expect(local.execute('create table t as select 1 a', NOT_BOOLEAN)).rejects.toMatchObject(REFUSAL)
})

test('a default that is not a boolean is refused, before connecting', async () => {
  expect(() => contextOf(NOT_BOOLEAN)).toThrow(REFUSAL.message)
  const attaching = attach({ ...NOT_BOOLEAN, peers: [], meshKey: new Uint8Array(32) })
  await expect(attaching).rejects.toMatchObject(REFUSAL)
})

test('the jobs of execute() follow its option', async () => {
  using optimize = vi.spyOn(Optimizer.prototype, 'optimize')
  await using local = contextOf({})
  const tables = { t: local.range(3).map(n => ({ n })) }
  await local.execute(`copy (from t) to '/out' (format csv)`, { tables, optimize: false })
  expect(optimize).not.toHaveBeenCalled()
  expect(await local.csv('/out', { header: true }).count()).toBe(3)
  expect(optimize).toHaveBeenCalled()
})

test('runners and detachers get the optimized plan', async () => {
  const marked = (plan: Plan): Plan => ({ ...plan, taskTimeoutMs: 123_456 })
  using optimize = vi.spyOn(Optimizer.prototype, 'optimize').mockImplementation(marked)
  const detach = vi.fn(async () => JOB)
  await using local = contextOf({}, detach)
  using run = vi.spyOn(local.runner, 'run')
  await local.range(3).count()
  await local.range(3).detached().count()
  const [attached, detached] = optimize.mock.calls.map(([plan]) => plan)
  expect(run).toHaveBeenCalledExactlyOnceWith(marked(attached!), expect.anything())
  expect(detach).toHaveBeenCalledExactlyOnceWith(marked(detached!), expect.anything(), expect.anything())
})
