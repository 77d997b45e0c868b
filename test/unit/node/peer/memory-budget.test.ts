import { expect, test } from 'vitest'
import { byteCount } from '../../../../src/cli/settings.ts'
import { defaultWorkers } from '../../../../src/node/machine.ts'
import { memoryBudget } from '../../../../src/node/peer/memory-budget.ts'

const MIB = 2 ** 20
const GIB = 2 ** 30
const MACHINE = { cores: 8, memoryBytes: 16 * GIB }

/** In MiB. */
test.each([
  { cores: 1, gib: 1, mib: { oldSpace: 512, alone: 512, task: 256, tasks: 256, cache: 128, output: 64 } },
  { cores: 2, gib: 4, mib: { oldSpace: 1024, alone: 2048, task: 512, tasks: 1024, cache: 512, output: 256 } },
  { cores: 8, gib: 4, mib: { oldSpace: 256, alone: 2048, task: 128, tasks: 1024, cache: 512, output: 256 } },
  {
    cores: 8,
    gib: 16,
    mib: { oldSpace: 1024, alone: 8192, task: 512, tasks: 4096, cache: 2048, output: 1024 },
  },
  {
    cores: 32,
    gib: 64,
    mib: { oldSpace: 1024, alone: 32_768, task: 512, tasks: 16_384, cache: 8192, output: 4096 },
  },
  {
    cores: 32,
    gib: 16,
    mib: { oldSpace: 256, alone: 8192, task: 128, tasks: 4096, cache: 2048, output: 1024 },
  },
  {
    cores: 128,
    gib: 256,
    mib: { oldSpace: 1024, alone: 131_072, task: 512, tasks: 65_536, cache: 32_768, output: 16_384 },
  },
])('the default memory budget of a single peer on $cores cores with $gib GiB', ({ cores, gib, mib }) => {
  const machine = { cores, memoryBytes: gib * GIB }
  const budget = memoryBudget({}, cores, machine)
  expect({
    oldSpace: budget.oldSpaceMb,
    alone: budget.aloneOldSpaceMb,
    task: budget.taskBytes / MIB,
    tasks: budget.tasksBytes / MIB,
    cache: budget.cacheBytes / MIB,
    output: budget.outputBytes / MIB,
  }).toEqual(mib)
})

test('the budgets of peers that share a machine fit into its memory, for any number of workers', () => {
  for (const cores of [1, 2, 8, 32, 128]) {
    for (const gib of [1, 4, 16, 64, 512]) {
      for (const peers of [1, 3, 5]) {
        const machine = { cores, memoryBytes: gib * GIB }
        let heapBytes = 0
        let otherBytes = 0
        for (let index = 0; index < peers; index++) {
          const workers = defaultWorkers(machine, { peers, index })
          const budget = memoryBudget({}, workers, machine)
          heapBytes += workers * budget.oldSpaceMb * MIB
          otherBytes += budget.cacheBytes + budget.outputBytes + budget.broadcastBytes
          expect(budget.taskBytes).toBeGreaterThanOrEqual(32 * MIB)
          expect(budget.taskBytes).toBeLessThan(budget.oldSpaceMb * MIB)
          expect(budget.aloneOldSpaceMb * MIB).toBeLessThanOrEqual(machine.memoryBytes / 2)
        }
        // Each peer gets one worker, even if the machine has room for fewer.
        const crowd = Math.max(1, peers / defaultWorkers(machine))
        const where = `${peers} peers, ${cores} cores, ${gib} GiB`
        expect(heapBytes, where).toBeLessThanOrEqual((crowd * machine.memoryBytes) / 2)
        expect(otherBytes, where).toBeLessThanOrEqual((crowd * machine.memoryBytes) / 4)
      }
    }
  }
})

test('memoryBytes is divided so that tasks, cache, outputs and heap garbage stay within it', () => {
  for (const mib of [64, 100, 512, 4096, 65_536]) {
    const budget = memoryBudget({ memoryBytes: mib * MIB }, 8, MACHINE)
    expect(budget.taskBytes).toBe(budget.tasksBytes)
    // A heap grows to 1.5 times its live size.
    const worst = 1.5 * budget.tasksBytes + budget.cacheBytes + budget.outputBytes
    expect(worst).toBeLessThanOrEqual(mib * MIB)
    expect(worst).toBeGreaterThan(0.8 * mib * MIB)
    expect(budget.oldSpaceMb * MIB).toBeGreaterThan(budget.taskBytes)
  }
})

test('an explicit limit overrides its share of memoryBytes, and dependent limits follow it', () => {
  const given = { memoryBytes: 512 * MIB, tasksBytes: 100 * MIB, cacheBytes: 0 }
  const budget = memoryBudget(given, 8, MACHINE)
  expect(budget).toMatchObject({ tasksBytes: 100 * MIB, taskBytes: 100 * MIB, cacheBytes: 0 })
  expect(budget.outputBytes).toBe(64 * MIB)
  expect(memoryBudget({ ...given, taskBytes: 10 * MIB }, 8, MACHINE).taskBytes).toBe(10 * MIB)
})

test('a memoryBytes that is too small or invalid is rejected with an error that states the minimum', () => {
  for (const memoryBytes of [0, 64 * MIB - 1, -1, Number.NaN, 100 * MIB + 0.5]) {
    expect(() => memoryBudget({ memoryBytes }, 8, MACHINE)).toThrow(
      expect.objectContaining({
        code: 'CONFIG_INVALID',
        message: expect.stringContaining('at least 64 MiB') as string,
      }),
    )
  }
})

test('sizes on the command line have units in powers of 1024', () => {
  const parse = byteCount('--memory', 64 * MIB)
  expect(['512mb', '512m', '512MiB', '536870912', '0.5g', ' 512 MB '].map(parse)).toEqual(
    Array.from({ length: 6 }, () => 512 * MIB),
  )
  for (const text of ['', '63m', '512x', 'mb', '-512m', '1e9']) {
    expect(() => parse(text), text).toThrow(
      expect.objectContaining({
        code: 'CONFIG_INVALID',
        details: expect.objectContaining({ option: '--memory' }) as object,
      }),
    )
  }
})
