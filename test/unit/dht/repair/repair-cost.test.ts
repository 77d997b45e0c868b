import { describe, expect, it, vi } from 'vitest'
import { asPeerId } from '../../../../src/base/index.ts'
import type { RepairMember } from '../../../../src/dht/repair/repair.machine.ts'
import { member, members, RepairMesh, settledMesh } from '../../../support/dht/repair-mesh.ts'

const drained = (all: RepairMember[]): RepairMember[] =>
  all.map((each, id) => (id === 0 ? { ...each, weight: 0 } : each))

/** The peers at the start, and the change. The limits of targets, of sources and of the mesh each bind in one. */
const CHANGES: Record<string, { peers: number; copiesMax?: number; change: typeof drained }> = {
  'one of five peers is drained': { peers: 5, change: drained },
  'six peers join three': { peers: 3, change: () => members(9) },
  'two of twelve peers leave': { peers: 12, copiesMax: 8, change: all => all.slice(2) },
}

describe('the work of repair', () => {
  for (const [name, { peers, copiesMax = 256, change }] of Object.entries(CHANGES)) {
    it(`is a few scanned blocks for each copy when ${name}`, () => {
      const mesh = new RepairMesh({ slotCount: 512, copiesMax })
      mesh.setMembers(members(peers))
      mesh.settle(500)
      mesh.put(300)
      const blocksInSlot = vi.spyOn(mesh.blocks, 'blocksInSlot')
      mesh.setMembers(change(mesh.members))
      for (let tick = 0; tick < 10; tick++) {
        mesh.step({ type: 'tick' })
        while (mesh.perform());
      }
      expect(mesh.slots.moving()).toEqual([])
      expect(mesh.copies).toBeGreaterThan(100)
      const scanned = blocksInSlot.mock.results.flatMap(({ value }) => value).length
      expect(scanned / mesh.copies).toBeLessThan(40)
    })
  }

  it('does not go to slots whose copies keep failing while others wait', () => {
    const mesh = settledMesh({ copiesMax: 1, retryMs: 1 })
    mesh.broken.add(asPeerId('peer5'))
    mesh.setMembers([...members(5), member(5), member(6)])
    for (let step = 0; step < 400; step++) {
      mesh.nowMs += 100
      mesh.perform()
    }
    const waiting = mesh.slots
      .moving()
      .filter(slot => !mesh.slots.row(slot).pending.includes(asPeerId('peer5')))
    expect(waiting).toEqual([])
    expect(mesh.disks.get(asPeerId('peer6'))!.size).toBeGreaterThan(0)
  })

  it('leaves a pending owner its replica, although the block has enough others', () => {
    const mesh = settledMesh()
    const newcomer = asPeerId('peer5')
    mesh.broken.add(newcomer)
    mesh.setMembers(members(6))
    mesh.settle(1_000)
    const { blockId, slot } = mesh.namespace
      .blocksOf('/f1')
      .find(block => mesh.slots.row(block.slot).pending.indexOf(newcomer) > 0)!
    mesh.setReplication('/f1', 1)
    mesh.addReplica(blockId, newcomer)
    mesh.settle(1_000)
    expect(mesh.slots.row(slot).pending).toContain(newcomer)
    expect(mesh.namespace.blockOf(blockId)!.holders).toContain(newcomer)
  })

  it('removes an excess replica while its slot moves', () => {
    const mesh = settledMesh()
    const newcomer = asPeerId('peer5')
    mesh.broken.add(newcomer)
    mesh.setMembers(members(6))
    mesh.settle(1_000)
    const slot = mesh.slots.moving().find(each => mesh.namespace.blocksInSlot(each).length > 1)!
    const { owners } = mesh.slots.row(slot)
    const { blockId } = mesh.namespace.blocksInSlot(slot)[0]!
    const other = mesh.alive().find(peer => !owners.includes(peer))!
    mesh.addReplica(blockId, newcomer)
    mesh.addReplica(blockId, other)
    const { pending } = mesh.slots.row(slot)
    mesh.settle(1_000)
    expect(mesh.slots.row(slot).pending).toEqual(pending)
    expect(mesh.namespace.blockOf(blockId)!.holders.toSorted()).toEqual([...owners, newcomer].toSorted())
  })
})
