import { expect, test, vi } from 'vitest'
import { RangeReader } from '../../../../src/dht/files/range-reader.ts'
import { ReplicatedState } from '../../../../src/node/log/replicated-state.machine.ts'
import { bytesOf, DhtMesh } from '../../../support/dht/dht-mesh.ts'

test('a read barrier is used only when the block of a task is not yet in the local namespace', async () => {
  await using mesh = await DhtMesh.start(['ada', 'bob', 'cyd'])
  await mesh.client('ada').put('/new', 'a\n')
  const { blockId } = mesh.namespace.blocksOf('/new')[0]!
  let applied = new ReplicatedState().namespace
  const readBarrier = vi.fn(async () => void (applied = mesh.namespace))
  const { service } = mesh.peer('bob')
  const reader = new RangeReader(() => applied, service.readBlock.bind(service), 0, readBarrier)
  for (let task = 0; task < 2; task++)
    expect(String(await bytesOf(reader.readPlanned(blockId, { start: 0, end: 2 })))).toBe('a\n')
  expect(readBarrier).toHaveBeenCalledOnce()
})
