import { expect, test } from 'vitest'
import { SNAPSHOT_LEASES } from '../../../../src/node/config.ts'
import { leaseSnapshot, releaseExpiredSnapshots } from '../../../../src/node/files/leased-snapshot.ts'
import { DhtMesh } from '../../../support/dht/dht-mesh.ts'
import { lower } from '../../../support/web/use-http-server.ts'

test.each(['/', '/a/b'])(
  'a snapshot of %s stays while its lease is renewed, and no longer',
  async directory => {
    lower(SNAPSHOT_LEASES, { renewEveryMs: 10 })
    await using mesh = await DhtMesh.start(['ada'])
    const files = mesh.client('ada')
    await files.mkdir('/a/b', { parents: true })
    await files.createSnapshot(directory, 'mine')
    await using _ = await leaseSnapshot(files, '/a/b', new AbortController().signal)
    const renewedMs = async (): Promise<number> => (await files.ls(SNAPSHOT_LEASES.folder))[0]!.modifiedMs
    const firstMs = await renewedMs()
    await expect.poll(renewedMs).toBeGreaterThan(firstMs)
    await releaseExpiredSnapshots(files, firstMs + SNAPSHOT_LEASES.leaseMs + 1)
    expect(await files.snapshots(directory)).toHaveLength(2)
    await releaseExpiredSnapshots(files, Infinity)
    expect(await files.snapshots(directory)).toMatchObject([{ name: 'mine' }])
    expect(await files.ls(SNAPSHOT_LEASES.folder)).toEqual([])
  },
)
