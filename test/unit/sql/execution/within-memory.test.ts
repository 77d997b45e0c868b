import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TaskRunner } from '../../../../src/rdd/index.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { measurements } from '../../../support/sql/measurements.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const { checked } = measurements()
const MIB = 2 ** 20

test.for([
  { grownBytes: MIB, isClosed: false },
  { grownBytes: 100 * MIB, isClosed: true },
])(
  'after tasks of a step larger than memory have retained $grownBytes bytes, closing their DuckDB is $isClosed',
  async ({ grownBytes, isClosed }) => {
    const runTask = Reflect.get(TaskRunner.prototype, 'runTask')
    using _asLarge = vi.spyOn(TaskRunner.prototype, 'runTask').mockImplementation(function (
      this: TaskRunner,
      ...args
    ) {
      for (const node of args[1].nodes) if (node.op === 'fragment') node.fragment.weightBytes = 2 ** 50
      return runTask.apply(this, args)
    })
    using _grown = vi.spyOn(Database.prototype, 'grownBytes', 'get').mockReturnValue(grownBytes)
    using discard = vi.spyOn(Database.prototype, 'discard')
    await checked('select sum(n) from m', { wholeBytes: 0, parts: 3, reuse: false })
    expect(discard.mock.calls.length > 0).toBe(isClosed)
  },
)

test('an instance that is discarded when idle serves the uses that follow soon, and is closed ten seconds after the last', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  await using folder = await tempFolder('idle')
  // Each instance has a directory of its own.
  const use = async () => {
    await using database = await Database.open({ prefix: join(folder.path, 'task') })
    database.discardWhenIdle()
    return database.directory()
  }
  const first = await use()
  for (const idleMs of [9_000, 9_000]) {
    vi.advanceTimersByTime(idleMs)
    expect(await use()).toBe(first)
  }
  vi.advanceTimersByTime(10_000)
  expect(await use()).not.toBe(first)
})

test('the memory that a reused DuckDB retains adds up over its uses', async () => {
  await using folder = await tempFolder('retained')
  let residentBytes = 500 * MIB
  using _resident = vi.spyOn(process.memoryUsage, 'rss').mockImplementation(() => residentBytes)
  const grown = []
  for (let use = 0; use < 4; use++) {
    await using database = await Database.open({ prefix: `${folder.path}/` })
    residentBytes += 30 * MIB
    grown.push(database.grownBytes / MIB)
    if (use >= 2) database.discard()
  }
  expect(grown).toEqual([30, 60, 90, 30])
})
