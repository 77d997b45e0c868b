import { describe, expect, it } from 'vitest'
import { asBlockId, asPeerId, below, seededRandom } from '../../../../src/base/index.ts'
import { FullDisks } from '../../../../src/dht/repair/full-disks.ts'
import { member, members, RepairMesh } from '../../../support/dht/repair-mesh.ts'
import { runs } from '../../../support/seeds.ts'

const FULL = asPeerId('peer1')
const OTHER = asPeerId('peer0')

/** Half of the blocks were written after the disk of `FULL` had filled up. Probes are 3 s apart. */
function meshWithFullDisk(peers: number): RepairMesh {
  const mesh = new RepairMesh()
  mesh.setMembers(members(peers))
  mesh.settle(500)
  mesh.put(30)
  mesh.full.add(FULL)
  mesh.put(30)
  mesh.settle(500)
  return mesh
}

function drain(mesh: RepairMesh): void {
  mesh.setMembers(mesh.members.map(each => (each.peerId === OTHER ? { ...each, weight: 0 } : each)))
}

describe('repair beside a full disk', () => {
  it('gives its missing replicas to other peers, and moves them back once it has room', () => {
    const mesh = meshWithFullDisk(5)
    expect(mesh.repair.fullPeers()).toEqual([FULL])
    expect(mesh.fewestCopies()).toBe(3)
    mesh.full.clear()
    mesh.settle(3_500)
    expect(mesh.repair.fullPeers()).toEqual([])
    mesh.expectHealthy()
  })

  it('only probes it while it stays full', () => {
    const mesh = meshWithFullDisk(5)
    mesh.refused.set(FULL, 0)
    mesh.commands.length = 0
    mesh.settle(30_000)
    expect(mesh.refused.get(FULL)).toBe(10)
    expect(mesh.commands).toEqual([])
  })

  it('completes the drain of another peer', () => {
    const mesh = meshWithFullDisk(5)
    drain(mesh)
    mesh.settle(2_000)
    expect(mesh.slots.moving()).toEqual([])
    expect(mesh.disks.get(OTHER)!.size).toBe(0)
    expect(mesh.fewestCopies()).toBe(3)
  })

  it('completes its own drain', () => {
    const mesh = meshWithFullDisk(5)
    mesh.setMembers(mesh.members.map(each => (each.peerId === FULL ? { ...each, weight: 0 } : each)))
    mesh.settle(2_000)
    expect(mesh.disks.get(FULL)!.size).toBe(0)
    expect(mesh.fewestCopies()).toBe(3)
  })

  it('keeps the replicas of a draining peer that no other has room for', () => {
    const mesh = meshWithFullDisk(4)
    drain(mesh)
    mesh.settle(2_000)
    expect(mesh.fewestCopies()).toBe(3)
    expect(mesh.slots.moving()).toEqual([])
    mesh.full.clear()
    mesh.settle(4_000)
    expect(mesh.disks.get(OTHER)!.size).toBe(0)
  })

  it.each([5, 4])('gives every block to the peers with room when one of %i is lost', peers => {
    const mesh = meshWithFullDisk(peers)
    mesh.setState(OTHER, 'dead')
    mesh.settle(2_000)
    expect(mesh.slots.moving()).toEqual([])
    if (peers === 5) expect(mesh.fewestCopies()).toBe(3)
    else for (const peer of ['peer2', 'peer3']) expect(mesh.disks.get(asPeerId(peer))!.size).toBe(60)
  })

  it('cancels the moves to a new peer that is full', () => {
    const mesh = meshWithFullDisk(4)
    mesh.full.add(member(4).peerId)
    mesh.setMembers(members(5))
    mesh.settle(2_000)
    expect(mesh.commands).toContain('slot-move-cancel')
    expect(mesh.slots.moving()).toEqual([])
  })

  it('learns of it again under a new leader, which copies and deletes nothing', () => {
    const mesh = meshWithFullDisk(5)
    mesh.commands.length = 0
    mesh.changeLeader()
    mesh.settle(1_000)
    expect(mesh.repair.fullPeers()).toEqual([FULL])
    expect(mesh.commands).toEqual([])
  })

  it('forgets it when the peer dies', () => {
    const mesh = meshWithFullDisk(5)
    mesh.setState(FULL, 'dead')
    expect(mesh.repair.fullPeers()).toEqual([])
  })

  it('probes a disk later each time that it fills up again', () => {
    const disks = new FullDisks(1_000)
    let nowMs = 0
    const waitsMs = Array.from({ length: 6 }, () => {
      const sinceMs = nowMs
      disks.add({ slot: 0, blockId: asBlockId('block'), to: FULL }, nowMs)
      while (disks.takeProbes(nowMs).length === 0) nowMs += 1_000
      disks.release(FULL, nowMs)
      return nowMs - sinceMs
    })
    expect(waitsMs).toEqual([30_000, 60_000, 120_000, 240_000, 480_000, 480_000])
  })

  it('converges after disks fill and empty at random, among joins and leader changes', () => {
    for (let seed = 1; seed <= runs(2, 20); seed++) {
      const random = seededRandom(seed)
      const mesh = meshWithFullDisk(4)
      for (let round = 0; round < 400; round++) {
        mesh.nowMs += below(random, 200)
        mesh.step({ type: 'tick' })
        const roll = below(random, 100)
        const peer = mesh.alive()[below(random, mesh.alive().length)]!
        if (roll < 3 && mesh.full.size < 2) mesh.full.add(peer)
        else if (roll < 7) mesh.full.delete(peer)
        else if (roll < 8 && mesh.members.length < 7) mesh.setMembers(members(mesh.members.length + 1))
        else if (roll < 9) mesh.changeLeader()
        else if (roll < 11) mesh.put(2)
        else mesh.perform(below(random, Math.max(1, mesh.waiting)))
      }
      mesh.full.clear()
      mesh.settle(55_000)
      mesh.expectHealthy({ garbage: true })
    }
  })
})
