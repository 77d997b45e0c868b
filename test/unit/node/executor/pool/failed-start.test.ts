import { expect, test } from 'vitest'
import { silentLogger } from '../../../../../src/base/index.ts'
import { FailedStart } from '../../../../../src/node/executor/pool/worker-processes.ts'
import { WorkerHandle } from '../../../../../src/node/executor/pool/worker-handle.ts'
import type { TaskHosts } from '../../../../../src/node/executor/pool/task-host.ts'
import { WorkerPool } from '../../../../../src/node/executor/pool/worker-pool.ts'
import { planOf, servicesOf } from '../../../../support/node/task-threads.ts'

test('when a worker cannot start, its task fails with the reason and counts as not started', async () => {
  const hosts: TaskHosts = {
    usage: { residentBytes: 0, processorMs: 0 },
    start: ({ events }) =>
      new WorkerHandle({
        start: linkEvents => new FailedStart('no processes left', 5, linkEvents),
        broadcastBytes: 0,
        cacheDirectory: '',
        services: servicesOf(),
        events,
      }),
    close() {},
  }
  const pool = new WorkerPool({ workers: 1, hosts, cached: () => [], log: silentLogger })
  const plan = await planOf(context => context.range(0, 1, 1, 1).collect())
  const id = { stage: 0, partition: 0, attempt: 0, term: 1 }
  const input = { id, root: 0, sink: { kind: 'result' as const }, shuffles: [], holders: {} }
  expect(await pool.run({ jobId: 's/1', input }, plan)).toMatchObject({
    type: 'worker-died',
    hadBegun: false,
    error: { message: expect.stringContaining('no processes left') },
  })
  await pool.close()
})
