import { randomBytes } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { collectGarbage } from '../../../src/base/process/garbage.ts'
import { ClientTransport } from '../../../src/net/client.ts'
import { KeptConnection } from '../../../src/node/index.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'

test('clients share a connection and nothing else, until it is lost or the key changes', async () => {
  await using cluster = await InProcessMesh.start(1)
  const peer = cluster.peers[0]!
  using dial = vi.spyOn(ClientTransport.prototype, 'dialAddress')
  const connection = new KeptConnection()
  const request = async (meshKey = peer.meshKey()) => {
    await using mesh = await connection.attach({ peers: peer.listening(), meshKey })
    expect(mesh.tables()).toEqual([])
    mesh.registerTable('own', '/own.csv')
    expect(await mesh.range(3).count()).toBe(3)
    return new WeakRef(mesh)
  }
  const first = await request()
  await request()
  expect(dial).toHaveBeenCalledTimes(1)
  collectGarbage('all')
  expect(first.deref() === undefined).toBe(true)

  dial.mock.contexts[0].disconnect(peer.id)
  await expect.poll(() => dial.mock.settledResults[1]?.type).toBe('fulfilled')
  await request()
  expect(new Set(dial.mock.contexts).size).toBe(2)

  await expect(request(randomBytes(32))).rejects.toMatchObject({ code: 'NOT_ADMITTED' })
})
