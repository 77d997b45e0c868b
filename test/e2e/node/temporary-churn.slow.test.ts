import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { asPeerId } from '../../../src/base/index.ts'
import { Repair } from '../../../src/dht/repair/repair.machine.ts'
import { connect, createPeer } from '../../../src/node/index.ts'
import { MeshLog } from '../../../src/node/log/mesh-log.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'

test('status and SQL work after thousands of temporary peers have left within an hour', async () => {
  using opened = vi.spyOn(MeshLog, 'start')
  await using mesh = await InProcessMesh.start(1)
  const { state }: MeshLog = await opened.mock.results[0]!.value
  const count = 6_000
  const nowMs = Date.now()
  for (let n = 0; n < count; n++) {
    const peerId = asPeerId(`12D3KooW${String(n).padStart(44, 'x')}`)
    // The first to join is the last to leave.
    const context = { index: 1_000 + n, term: 1, timeMs: nowMs - n }
    const addresses = [`/ip4/10.0.0.1/tcp/4001/p2p/${peerId}`]
    const member = { peerId, name: `t${n}`, addresses, labels: { host: `t${n}`, zone: '' }, directoryId: 'd' }
    state.members.apply({ type: 'peer-join', ...member, temporary: true }, context)
    state.members.apply({ type: 'peer-leave', peerId }, context)
  }
  const first = mesh.peers[0]!
  await using remote = await connect({
    peer: first.addresses()[0]!,
    keyFile: join(mesh.dataDirectory(first), 'mesh.key'),
  })
  const names = (await remote.status()).members.map(({ name }) => name)
  expect(names).toEqual(['p1', ...Array.from({ length: 200 }, (_, n) => `t${n}`)])
  await remote.fs.put('/rows.csv', 'n\n1\n2\n')
  expect(await remote.sql("select sum(n)::int as total from '/rows.csv'").collect()).toEqual([{ total: 3 }])
})

test('a temporary peer that comes and goes does not make repair scan all blocks', async () => {
  await using folder = await tempFolder('temporary-churn')
  await using mesh = await InProcessMesh.start(1)
  const first = mesh.peers[0]!
  const start = (temporary: boolean) =>
    createPeer({
      dataDirectory: join(folder.path, 'spot'),
      name: 'spot',
      workers: 1,
      tasks: 'threads',
      metadataSpace: { reserveBytes: 2 ** 20 },
      join: first.addresses(),
      meshKey: first.meshKey(),
      temporary,
    })
  const stateOf = async () => (await first.mesh.status()).members.find(({ name }) => name === 'spot')?.state
  using step = vi.spyOn(Repair.prototype, 'step')
  const memberChanges = () => step.mock.calls.filter(([{ type }]) => type === 'members-changed').length
  {
    await using peer = await start(true)
    await peer.ready()
  }
  await waitFor('it to have left', async () => (await stateOf()) === 'left')
  expect(memberChanges()).toBe(0)

  await using permanent = await start(false)
  await waitFor('its slots', async () => (await permanent.mesh.status()).files.slotsOwned > 0)
})
