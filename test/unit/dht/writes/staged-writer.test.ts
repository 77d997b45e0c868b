import { expect, it } from 'vitest'
import { bytesOf, DhtMesh } from '../../../support/dht/dht-mesh.ts'

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f']

async function stage(mesh: DhtMesh, replication: number): Promise<void> {
  async function* pieces(): AsyncGenerator<Uint8Array | { file: string }> {
    for (const file of NAMES) yield* [{ file }, Buffer.from('bytes of '), Buffer.from(file)]
  }
  mesh.apply({ type: 'mkdir', path: '/job' })
  const target = { directory: '/job', part: 'part-00000', format: 'binary', replication } as const
  await mesh.peer('ada').service.writeStaged(target, pieces())
}

it('sends a small file to a spare peer when an owner is gone', async () => {
  await using mesh = await DhtMesh.start(['ada', 'bob', 'cyd', 'dan'])
  mesh.kill('cyd', { noticed: false })
  mesh.kill('dan', { noticed: false })
  await stage(mesh, 2)
  for (const name of NAMES) {
    const path = `/job/part-00000/${name}`
    expect(mesh.namespace.blocksOf(path)[0]!.holders.toSorted()).toEqual(['ada', 'bob'])
    expect(String(await bytesOf(mesh.client('bob').get(path)))).toBe(`bytes of ${name}`)
  }
})

it('stores the small files of a part in one pack on each owner', async () => {
  await using mesh = await DhtMesh.start(['ada', 'bob'], { lateReplicaMs: 20_000 })
  await stage(mesh, 2)
  for (const { store, fs } of mesh.peers.values()) {
    expect(store.list()).toHaveLength(NAMES.length)
    expect(fs.calls.filter(({ operation }) => operation === 'datasync')).toHaveLength(1)
  }
})

it('stores no part whose small files reach only one disk', async () => {
  await using mesh = await DhtMesh.start(['ada', 'bob'])
  mesh.peer('bob').fs.fail('ENOSPC', operation => operation === 'datasync')
  await expect(stage(mesh, 2)).rejects.toMatchObject({ code: 'UNDER_REPLICATED' })
  expect(mesh.namespace.exists('/job/part-00000')).toBe(false)
})
