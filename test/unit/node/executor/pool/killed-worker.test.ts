import { expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../../../../src/base/index.ts'
import { WorkerPool, type PoolOutcome } from '../../../../../src/node/executor/pool/worker-pool.ts'
import { planOf, processesOf } from '../../../../support/node/task-threads.ts'

/** Runs a task that never yields in a worker process, and calls `end` once it has begun. */
async function outcomeAfter(end: (pool: WorkerPool, pid: number) => void): Promise<PoolOutcome> {
  const plan = await planOf(context =>
    context
      .range(0, 1, 1, 1)
      .map(() => {
        console.log(`pid ${process.pid}`)
        for (;;);
      })
      .collect(),
  )
  const hosts = processesOf({
    services: { onPrinted: (...printed) => end(pool, Number(/pid (\d+)/.exec(JSON.stringify(printed))![1])) },
  })
  const pool = new WorkerPool({ workers: 1, hosts, cached: () => [], log: silentLogger })
  onTestFinished(() => pool.close())
  const id = { stage: 0, partition: 0, attempt: 0, term: 1 }
  const input = { id, root: 1, sink: { kind: 'result' as const }, shuffles: [], holders: {} }
  return await pool.run({ jobId: 's/1', input }, plan)
}

test.each<[string, (pool: WorkerPool) => void, string]>([
  ['after a cancellation', pool => pool.cancel(() => true, 0), 'the task was cancelled and did not stop'],
  ['at shutdown', pool => void pool.close(), 'its peer killed it'],
])('a worker that its peer kills %s is not reported as out of memory', async (_, end, reason) => {
  expect(await outcomeAfter(end)).toMatchObject({
    type: 'worker-died',
    error: { code: 'INTERNAL', message: expect.stringContaining(reason) },
  })
})

test('a worker killed externally, as by the OOM killer, is reported as TASK_OOM', async () => {
  expect(await outcomeAfter((_, pid) => process.kill(pid, 'SIGKILL'))).toMatchObject({
    error: { code: 'TASK_OOM' },
  })
})
