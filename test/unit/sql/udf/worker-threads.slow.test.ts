import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { udf } from '../../../../src/sql/index.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { waitFor } from '../../../support/wait-for.ts'

/** The peer's worker threads are in this process, which aborts if one is terminated while DuckDB has to call back. */

const half = udf('DOUBLE', (n: bigint) => Number(n) / 2)

/** Creates a file when it is first called, and then never returns if `isEndless`. */
function announcing(path: string, isEndless: boolean) {
  return udf('DOUBLE', (n: bigint) => {
    if (n === 0n) writeFileSync(path, '')
    for (;;) if (!isEndless) return 1
  })
}

test('functions run in worker threads, and one that never returns is ended by cancelling or a timeout', async () => {
  await using folder = await tempFolder('udf')
  await using cluster = await InProcessMesh.start(1)
  const { mesh } = cluster.peers[0]!
  const path = join(folder.path, 'called')
  const functions = { half, endless: announcing(path, true) }
  const over = (call: string) => mesh.sql(`select ${call} as x from range(5000) t(i)`, { functions })

  const controller = new AbortController()
  const cancelled = over('endless(i)').collect({ signal: controller.signal })
  await waitFor('the first call', () => existsSync(path))
  controller.abort(new Error('enough'))
  await expect(cancelled).rejects.toThrow('enough')
  expect(await over('sum(half(i))').collect()).toEqual([{ x: 6_248_750 }])

  await expect(over('endless(i)').collect({ taskTimeoutMs: 1_000 })).rejects.toMatchObject({
    code: 'TASK_TIMEOUT',
  })
  expect(await over('half(i)').take(2)).toEqual([{ x: 0 }, { x: 0.5 }])
})

test('a peer stops while a worker thread calls a function', async () => {
  await using folder = await tempFolder('udf')
  const path = join(folder.path, 'called')
  await using cluster = await InProcessMesh.start(1)
  const peer = cluster.peers[0]!
  const functions = { f: announcing(path, false) }
  const outcome = peer.mesh
    .sql('select sum(f(i)) from range(1000000000000) t(i)', { functions })
    .collect()
    .catch((error: unknown) => error)
  await waitFor('the first call', () => existsSync(path))
  await peer.stop()
  expect(await outcome).toBeInstanceOf(Error)
})
