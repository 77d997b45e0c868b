import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { TaskCounters } from '../../../../src/node/executor/pool/task-counters.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'

const ROWS = 40_000
/** Without an equality, a left join must broadcast the subquery. */
const QUERY = `
  select count(d.id)::int as pairs, min(length(d.text))::int as chars
  from t left join (select id, md5(id::text) as text from t order by id limit ${ROWS / 2}) d on t.id between d.id and d.id + 0.5`

test.for([1, 4])(
  'a peer with %i workers fetches a broadcast once, and removes it after the job',
  async workers => {
    await using cluster = await InProcessMesh.start(2, { workers, tasks: 'processes' })
    const { mesh } = cluster.peers[0]!
    await mesh
      .range(0, ROWS, 1, 16)
      .map(id => ({ id }))
      .saveAsTable('t')
    using ended = vi.spyOn(TaskCounters.prototype, 'add')
    const tuning = { wholeBytes: 0, parts: 16, reuse: false, network: false }
    expect(await mesh.sql(QUERY, { tuning }).collect()).toEqual([{ pairs: ROWS / 2, chars: 32 }])

    const outputs = ended.mock.calls.map(([outcome]) =>
      'offsets' in outcome ? outcome.metrics.bytesWritten : 0,
    )
    const writtenBytes = outputs.reduce((sum, bytes) => sum + bytes)
    const { peers } = await mesh.report()
    const fetchedBytes = peers.reduce((sum, { vitals }) => sum + vitals!.shuffles.fetchedBytes, 0)
    // Each output has one other peer to go to. The largest is the broadcast.
    expect(fetchedBytes).toBeGreaterThan(Math.max(...outputs))
    expect(fetchedBytes).toBeLessThan(writtenBytes)

    const folders = cluster.peers.map(peer => join(cluster.dataDirectory(peer), 'output', 'kept', 'jobs'))
    expect(folders.map(existsSync)).toEqual([true, true])
    await expect.poll(() => folders.flatMap(folder => readdirSync(folder))).toEqual([])
  },
)
