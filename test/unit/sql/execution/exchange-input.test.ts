import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { TaskRunner, type TaskPorts } from '../../../../src/rdd/index.ts'
import { bucketUses } from '../../../../src/rdd/plan/inputs/shared-buckets.ts'
import { withoutPeer } from '../../../../src/sql/duckdb/fragment-host.ts'
import { measurements } from '../../../support/sql/measurements.ts'

const { checked } = measurements()

/** Without an equality, a left join must broadcast the subquery. */
const QUERY = `select count(*), sum(d.n) from m left join (from m order by id limit 500) d on m.id between d.id and d.id + 1`

test.for([
  { versions: [7, 7, 7], fetches: 1 },
  { versions: [7, 8, 8], fetches: 2 },
])(
  'tasks that are given the versions $versions of a broadcast fetch it $fetches times',
  async ({ versions, fetches }) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-job-'))
    const readers = new Set<number>()
    let fetched = 0
    const runTask = Reflect.get(TaskRunner.prototype, 'runTask')
    using _onPeer = vi.spyOn(TaskRunner.prototype, 'runTask').mockImplementation(function (
      this: TaskRunner,
      jobId,
      plan,
      input,
      ports,
    ) {
      const root = plan.nodes[input.root]!
      const useOf = bucketUses(plan)
      const readsBroadcast =
        root.op === 'fragment' && root.parents.some(node => useOf({ node, partition: 0 }) !== 'own')
      if (!readsBroadcast) return runTask.call(this, jobId, plan, input, ports)
      readers.add(input.id.partition)
      const version = versions[input.id.partition]!
      const shuffles = input.shuffles.map(each => ({ ...each, version }))
      const counting: TaskPorts = {
        ...ports,
        native: { ...withoutPeer('task', ports.memoryLimitBytes), jobDirectory: () => folder.path },
        fetchBuckets(...args) {
          fetched += 1
          return ports.fetchBuckets(...args)
        },
      }
      return runTask.call(this, jobId, plan, { ...input, shuffles }, counting)
    })
    await checked(QUERY, { wholeBytes: 0, parts: 3, reuse: false, network: false })
    expect(readers.size).toBe(3)
    expect(fetched).toBe(fetches)
  },
)

test('the buckets of a broadcast that lie on one peer each are fetched concurrently', async () => {
  let open = 0
  let openMax = 0
  const runTask = Reflect.get(TaskRunner.prototype, 'runTask')
  using _onPeer = vi.spyOn(TaskRunner.prototype, 'runTask').mockImplementation(function (
    this: TaskRunner,
    jobId,
    plan,
    input,
    ports,
  ) {
    const counting: TaskPorts = {
      ...ports,
      async *fetchBuckets(...args) {
        openMax = Math.max(openMax, ++open)
        await setImmediate()
        yield* ports.fetchBuckets(...args)
        open -= 1
      },
    }
    return runTask.call(this, jobId, plan, input, input.id.partition === 0 ? counting : ports)
  })
  await checked(
    'select count(*) from m left join (select id from m where n < 50 union all select n from m where n < 9) d on m.id between d.id and d.id + 1',
    { wholeBytes: 0, parts: 3, reuse: false, network: false },
  )
  expect(openMax).toBeGreaterThan(1)
})
