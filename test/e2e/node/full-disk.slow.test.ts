import { text as textOf } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { peerWarnings } from '../../../src/node/status/health-warnings.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

const cluster = useCluster(4, { allowChaos: true })
const LARGE = 'line\n'.repeat(100_000)

test('writes and a drain go on beside a full disk, and the status and the drain name its peer', async () => {
  const [full, leaving] = await cluster().followers()
  const mesh = await cluster().connect(full)
  await mesh.fillDisk(600_000)
  await mesh.fs.put('/large', LARGE, { partitionBytes: 100_000 })
  for (let file = 0; file < 20; file++) await mesh.fs.put(`/small-${file}`, 'a')
  await mesh.fs.append('/small-0', 'b')
  await mesh.range(0, 12, 1, 4).saveAsTextFile('/saved')
  await mesh.execute('create table t as select 7 as n')

  const warning = `${full!.name}: it refuses copies, because its disk is full`
  await waitFor('the warning', async () =>
    peerWarnings(await mesh.report()).some(({ text }) => text === warning),
  )

  // Only two other peers have room, so the drain has to wait for a further one.
  expect(await mesh.drain(leaving!.name)).toMatchObject({ fullPeers: [full!.name], done: false })
  await cluster().add()
  await leaving!.drained()

  expect((await mesh.status()).files).toMatchObject({ underReplicated: 0, missing: 0 })
  expect(await textOf(mesh.fs.get('/large'))).toBe(LARGE)
  expect(await textOf(mesh.fs.get('/small-0'))).toBe('ab')
  expect(await mesh.textFile('/saved').count()).toBe(12)
  expect(await mesh.sql('select n from t').collect()).toEqual([{ n: 7 }])
}, 240_000)
