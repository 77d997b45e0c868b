import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { CopyThrottle } from '../../../src/dht/transfer/copy-throttle.ts'
import { MESH_KEY_FILE } from '../../../src/net/security/mesh-key.ts'
import { connect, type Mesh } from '../../../src/node/index.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'
import { gatherBytes } from '../../support/file-bytes.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'

const MIB = 2 ** 20
const QUICK_REPAIR = { repair: { tickMs: 50 } }

/** Causes one copy that is not urgent. The result tells whether that copy could ignore the rate now. */
async function copyBlock(mesh: Mesh): Promise<() => boolean> {
  await waitFor('all slots to rest', async () => (await mesh.status()).files.slotsMoving === 0)
  using paced = vi.spyOn(CopyThrottle.prototype, 'paced')
  await mesh.fs.put('/copied', 'some bytes', { replication: 2 })
  await mesh.fs.setReplication('/copied', 3)
  await waitFor('a copy', () => paced.mock.calls.length > 0)
  const [, , isIdle] = paced.mock.calls[0]!
  return isIdle
}

test('the default copy rate applies only while a peer runs tasks', async () => {
  await using started = await InProcessMesh.start(3, QUICK_REPAIR)
  const { mesh } = started.peers[0]!
  const isIdle = await copyBlock(mesh)
  expect(isIdle()).toBe(true)
  const stop = new AbortController()
  const job = mesh
    .parallelize([1, 2, 3], 3)
    .map(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000))
    .collect({ signal: stop.signal })
    .catch(() => undefined)
  await waitFor('a task to restore the limit', () => !isIdle())
  stop.abort()
  await job
  await waitFor('the limit to be lifted', isIdle)
})

test('an explicit copy rate also applies to idle peers', async () => {
  await using started = await InProcessMesh.start(3, { ...QUICK_REPAIR, copyBytesPerSecond: MIB })
  const isIdle = await copyBlock(started.peers[0]!.mesh)
  expect(isIdle()).toBe(false)
})

test('chunks that are freed once sent reach every replica, from a client and from an embedded peer', async () => {
  await using started = await InProcessMesh.start(3)
  await using folder = await tempFolder('chunks')
  const peer = started.peers[0]!
  const keyFile = join(started.dataDirectory(peer), MESH_KEY_FILE)
  await using client = await connect({ peer: peer.addresses()[0]!, keyFile, from: folder.path })
  const local = join(folder.path, 'file')
  const bytes = randomBytes(5 * MIB + 1)
  await writeFile(local, bytes)
  for (const [path, { fs }] of Object.entries({ '/client': client, '/embedded': peer.mesh })) {
    // Blocks end inside chunks. With two replicas, one peer reads each block from another.
    const options = { format: 'binary', partitionBytes: 1.5 * MIB, replication: 2 } as const
    expect((await fs.upload(local, path, options)).degraded).toBeUndefined()
    for (const { mesh } of started.peers)
      expect(bytes.equals(await gatherBytes(mesh.fs.get(path)))).toBe(true)
  }
})
