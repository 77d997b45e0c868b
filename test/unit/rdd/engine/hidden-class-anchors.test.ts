import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const ENGINE = new URL('../../../../src/rdd/engine/', import.meta.url).href

/** Makes V8 optimise a lookup, drops its table, and prints whether the code survives garbage collection. */
const PROGRAM = `
  import '${ENGINE}task-runner.ts'
  import { TaskMemory } from '${ENGINE}../task/task-memory.ts'
  import { AggregationTable } from '${ENGINE}tables/aggregation-table.ts'
  const { findString } = AggregationTable.prototype
  const job = () => new AggregationTable(new TaskMemory(0).reservation(''), { freezes: false }).findString('a');
  %PrepareFunctionForOptimization(findString);
  for (let i = 0; i < 100; i++) job();
  %OptimizeFunctionOnNextCall(findString);
  job()
  for (let i = 0; i < 5; i++) await gc({ type: 'major', execution: 'async', flavor: 'last-resort' })
  process.stdout.write(String(%ActiveTierIsTurbofan(findString)))
`

test('optimised engine code survives garbage collection between two jobs', async () => {
  const flags = ['--allow-natives-syntax', '--expose-gc', '--input-type=module']
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '--eval', PROGRAM], {
    // Code that is compiled under these flags would replace that of the other tests in the cache.
    env: { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' },
  })
  expect(stdout).toBe('true')
}, 60_000)
