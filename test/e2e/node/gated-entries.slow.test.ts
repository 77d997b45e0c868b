import { expect, test, vi } from 'vitest'
import { FileClient, namespaceMkdir } from '../../../src/dht/client.ts'
import { MeshLog } from '../../../src/node/log/mesh-log.ts'
import { MESH_VERSION, MeshVersion } from '../../../src/node/log/mesh-version.machine.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'

test('a peer that has not applied the version of the mesh catches up before it refuses a batch', async () => {
  await using started = await InProcessMesh.start(1)
  const { fs } = started.peers[0]!.mesh
  using barriers = vi.spyOn(MeshLog.prototype, 'readBarrier')
  using proposals = vi.spyOn(MeshLog.prototype, 'proposeDht')
  using _ = vi
    .spyOn(MeshVersion.prototype, 'number', 'get')
    .mockImplementation(() => MESH_VERSION - Number(barriers.mock.calls.length === 0))
  const requests = [{ path: '/a' }, { path: '/b' }]
  expect(await Array.fromAsync(FileClient.changeEach(fs, namespaceMkdir, requests, {}))).toHaveLength(2)
  const types = proposals.mock.calls.map(([{ type }]) => type)
  expect(types).toContain('batch')
  expect(types).not.toContain('mkdir')
})
