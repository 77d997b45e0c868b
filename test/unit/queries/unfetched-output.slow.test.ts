import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect, type Mesh } from '../../../src/index.ts'
import { limitJobs } from '../../../src/sql/serving.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'

const MIB = 2 ** 20

describe.each(['threads', 'processes'] as const)('with tasks in %s, a result above the limit', tasks => {
  const stack = new AsyncDisposableStack()
  let limited: Mesh
  let unlimited: Mesh
  let directory: string

  beforeAll(async () => {
    const cluster = stack.use(
      await InProcessMesh.start(1, { tasks, workers: tasks === 'threads' ? 1 : 2, memoryBytes: 4096 * MIB }),
    )
    const peer = cluster.peers[0]!
    directory = cluster.dataDirectory(peer)
    unlimited = peer.mesh
    limited = stack.use(await connect({ peer: peer.addresses()[0]!, keyFile: join(directory, 'mesh.key') }))
    limitJobs(limited, { unfetchedBytes: MIB / 4 })
  })
  afterAll(() => stack.disposeAsync())

  function usedBytes(): number {
    const output = join(directory, 'output')
    return readdirSync(output, { recursive: true, encoding: 'utf8' }).reduce(
      (sum, name) => sum + 512 * (statSync(join(output, name), { throwIfNoEntry: false })?.blocks ?? 0),
      0,
    )
  }

  test('begins at once, pauses with its consumer, and frees the worker when it is dropped', async () => {
    await unlimited.execute('create table ids as from range(100000) t(n)')
    const signal = AbortSignal.timeout(90_000)
    const chunks = limited.sql('from ids a, ids b').bytes('csv', { signal })
    for (let round = 0; round < 2; round++) {
      for (let bytes = 0; bytes < 10 * MIB;) bytes += (await chunks.next()).value!.length
      // Long enough for a piece to be declined.
      await setTimeout(1_500)
      expect(usedBytes()).toBeLessThan(8 * MIB)
    }
    await chunks.return()
    expect(await limited.sql('select 1 as n', { tuning: { shortPath: false } }).collect()).toEqual([{ n: 1 }])
  })

  test.each(['csv', 'json', 'parquet'] as const)('arrives whole as %s', async format => {
    const sql = 'select range n, if(n = 249999, -0.0::double, 1) x from range(250000)'
    const bytes = await buffer(limited.sql(sql).bytes(format))
    expect(bytes.length).toBeGreaterThan(MIB / 2)
    expect(bytes.equals(await buffer(unlimited.sql(sql).bytes(format)))).toBe(true)
  })

  test('keeps the order of partitions, of which only some are streamed', async () => {
    await unlimited
      .range(0, 400, 1, 4)
      .map(n => ({ n }))
      .saveAsTable('parts')
    const sql = `select n, repeat('x', if(n::int // 100 % 2 = 1, 1000, 1)) x from parts`
    const options = { tuning: { wholeBytes: 0, parts: 4 } }
    const expected = await buffer(unlimited.sql(sql, options).bytes('csv'))
    let jobs = 0
    using _ = limited.onJobEvent(({ type }) => void (jobs += Number(type === 'submitted')))
    expect((await buffer(limited.sql(sql, options).bytes('csv'))).equals(expected)).toBe(true)
    expect(jobs).toBe(3)
  })

  test('ends in the error of a late row', async () => {
    const sql = `select if(range < 3000000, range, error('too late')) from range(3000001)`
    await expect(buffer(limited.sql(sql).bytes('csv'))).rejects.toMatchObject({
      code: 'SQL_FAILED',
      message: expect.stringContaining('too late'),
    })
  })
})
