import { readdirSync } from 'node:fs'
import { beforeAll, describe, expect, test } from 'vitest'
import type { Mesh } from '../../../../src/node/index.ts'
import type { RDD } from '../../../../src/rdd/index.ts'
import { useCluster } from '../../../support/cluster/use-cluster.ts'

const MIB = 2 ** 20
const ROWS = 24_000
const SMALL_MEMORY = { taskBytes: 2 * MIB, cacheBytes: MIB }

/** No disk has this much free space, so tasks find it full. The first peer is such a one. */
const cluster = useCluster(1, { ...SMALL_MEMORY, diskReserveBytes: Number.MAX_SAFE_INTEGER })

/** Four partitions, each larger than the memory of a task or a cache. */
function pairsOf(mesh: Mesh): RDD<readonly [number, string]> {
  return mesh.range(0, ROWS, 1, 4).map(n => [n, `${n}`.padEnd(1_000, 'x')] as const)
}

const JOBS: Record<string, (mesh: Mesh) => Promise<number>> = {
  'a shuffle': mesh => pairsOf(mesh).partitionBy(4).count(),
  'a sort that spills': mesh => pairsOf(mesh).sortByKey().count(),
  caching: mesh => pairsOf(mesh).persist('MEMORY_AND_DISK').count(),
  'a local checkpoint': async mesh => await (await pairsOf(mesh).localCheckpoint()).count(),
}

function taskFilesOfFullPeers(): string[] {
  return cluster()
    .peers.slice(0, 2)
    .flatMap(({ dataDirectory }) => readdirSync(dataDirectory, { recursive: true, encoding: 'utf8' }))
    .filter(path => /\.(?:rows|spill|out)$/.test(path))
}

describe('if no peer has room', () => {
  test.for(Object.entries(JOBS))('%s fails, names the peer and leaves no file', async ([, run]) => {
    await using mesh = await cluster().connect()
    await expect(run(mesh)).rejects.toMatchObject({
      code: 'DISK_FULL',
      message: expect.stringContaining('the disk of peer p1 is full'),
    })
    await expect.poll(taskFilesOfFullPeers).toEqual([])
  })
})

describe('if a permanent and a temporary peer are full, and a third has room', () => {
  beforeAll(async () => {
    await cluster().add({ temporary: true, workers: 2 })
    await cluster().add({ diskReserveBytes: 0, resources: { disk: 1 } })
    await cluster().ready()
    // A member registers its workers with the leader only after it has joined. This job waits for that.
    await using mesh = await cluster().connect()
    await mesh.range(1).withResources({ disk: 1 }).count()
  })

  test.for(Object.entries(JOBS))('%s succeeds', async ([, run]) => {
    await using mesh = await cluster().connect()
    expect(await run(mesh)).toBe(ROWS)
  })
})
