import { expect, test, vi } from 'vitest'
import { TaskRunner } from '../../../../src/rdd/index.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { measurements } from '../../../support/sql/measurements.ts'

const { checked } = measurements()
const MIB = 2 ** 20

test.for([
  { grownBytes: MIB, isClosed: false },
  { grownBytes: 100 * MIB, isClosed: true },
])(
  'after a task of a step larger than memory has retained $grownBytes bytes, closing its DuckDB is $isClosed',
  async ({ grownBytes, isClosed }) => {
    const runTask = Reflect.get(TaskRunner.prototype, 'runTask')
    using _asLarge = vi.spyOn(TaskRunner.prototype, 'runTask').mockImplementation(function (
      this: TaskRunner,
      ...args
    ) {
      for (const node of args[1].nodes) if (node.op === 'fragment') node.fragment.weightBytes = 2 ** 50
      return runTask.apply(this, args)
    })
    let residentBytes = 0
    using _growing = vi
      .spyOn(process.memoryUsage, 'rss')
      .mockImplementation(() => (residentBytes += grownBytes))
    using discard = vi.spyOn(Database.prototype, 'discard')
    await checked('select sum(n) from m', { wholeBytes: 0, parts: 3, reuse: false })
    expect(discard.mock.calls.length > 0).toBe(isClosed)
  },
)
