import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { asPeerId, below, seededRandom, type PeerId } from '../../../../src/base/index.ts'
import { member, members, RepairMesh, settledMesh, SLOTS } from '../../../support/dht/repair-mesh.ts'
import { runs } from '../../../support/seeds.ts'

describe('repair', () => {
  it('assigns all slots of an empty mesh in one log entry', () => {
    const mesh = new RepairMesh()
    mesh.setMembers(members(3))
    mesh.settle(1_000)
    expect(mesh.commands).toEqual(['slots-assign'])
    mesh.expectHealthy()
  })

  it('copies and proposes nothing in a healthy mesh', () => {
    const mesh = settledMesh()
    mesh.settle()
    expect(mesh.commands).toEqual([])
    expect(mesh.copies).toBe(0)
  })

  it('needs no ticks in a healthy mesh, but does during a grace period', () => {
    const mesh = settledMesh()
    expect(mesh.repair.idleForMs(mesh.nowMs)).toBeGreaterThan(0)
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.settle(500)
    expect(mesh.repair.idleForMs(mesh.nowMs)).toBe(0)
  })

  it('batches the joins of a large mesh into one plan, but plans immediately for a departure', () => {
    const mesh = new RepairMesh()
    for (let count = 12; count <= 20; count++) {
      mesh.setMembers(members(count))
      mesh.settle(300)
    }
    expect(mesh.commands).toHaveLength(1)
    mesh.settle(3_000)
    expect(mesh.commands).toHaveLength(2)
    mesh.setMembers(members(21))
    mesh.setState(asPeerId('peer0'), 'left')
    mesh.settle(300)
    expect(mesh.commands).toHaveLength(3)
  })

  it('does not replace a dead peer that returns within the grace period', () => {
    const mesh = settledMesh()
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.settle(900)
    expect(mesh.commands).toEqual([])
    mesh.setState(asPeerId('peer0'), 'alive')
    mesh.settle(5_000)
    expect(mesh.commands).toEqual([])
    mesh.expectHealthy()
  })

  it('moves the slots of a dead peer after the grace period: begin, copy, promote, then retire', () => {
    const mesh = settledMesh()
    const held = mesh.disks.get(asPeerId('peer0'))!.size
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.settle()
    mesh.expectHealthy()
    expect(mesh.copies).toBeGreaterThanOrEqual(held)
    expect(mesh.copies).toBeLessThanOrEqual(1.3 * held)
    const slotCommands = mesh.commands.filter(type => type.startsWith('slot-move'))
    expect(slotCommands[0]).toBe('slot-move-begin')
    expect(slotCommands.indexOf('slot-move-promote')).toBeLessThan(slotCommands.indexOf('slot-move-retire'))
  })

  it('replaces a peer that left without waiting for the grace period', () => {
    const mesh = settledMesh({ graceMs: 1_000_000 })
    mesh.setState(asPeerId('peer3'), 'left')
    mesh.settle()
    mesh.expectHealthy()
  })

  it('moves a share of the blocks to a new peer and deletes the replaced replicas', () => {
    const mesh = settledMesh()
    mesh.setMembers(members(6))
    mesh.settle()
    mesh.expectHealthy()
    expect(mesh.disks.get(asPeerId('peer5'))!.size).toBeGreaterThan(0)
  })

  it('drains a peer of weight 0 while it still serves', () => {
    const mesh = settledMesh()
    mesh.setMembers(members(5).map((each, id) => (id === 2 ? { ...each, weight: 0 } : each)))
    mesh.settle()
    expect(mesh.disks.get(asPeerId('peer2'))).toEqual(new Set())
    for (let slot = 0; slot < SLOTS; slot++) expect(mesh.slots.row(slot).owners).not.toContain('peer2')
  })

  it('completes each drain even when peers join and drain faster than slots move', () => {
    const mesh = settledMesh()
    const drainedAt = new Map<PeerId, number>()
    for (let change = 0; change < 14; change++) {
      const oldest = mesh.members.find(({ weight }) => weight > 0)!
      if (change % 2 === 0) mesh.setMembers([...mesh.members, member(mesh.members.length)])
      else {
        drainedAt.set(oldest.peerId, change)
        mesh.setMembers(mesh.members.map(each => (each === oldest ? { ...each, weight: 0 } : each)))
      }
      for (let roundTrip = 0; roundTrip < 10; roundTrip++) {
        mesh.nowMs += 400
        mesh.step({ type: 'tick' })
        for (let left = mesh.waiting; left > 0; left--) mesh.perform()
      }
      for (const [peer, since] of drainedAt) {
        if (change - since >= 4) expect(mesh.disks.get(peer)!.size).toBe(0)
      }
    }
  })

  it('does not promote an incomplete move when its cancel command is lost', () => {
    const mesh = settledMesh({ scanBlocksMax: 1, effectTimeoutMs: 500 })
    const [first, ...others] = members(5)
    mesh.broken = new Set(mesh.alive())
    mesh.setMembers([{ ...first!, weight: 0.2 }, ...others])
    mesh.settle(5_000)
    const grown = [...mesh.members, member(5), member(6)]
    const lost = mesh.repair.step({ type: 'members-changed', members: grown }, mesh.nowMs)
    expect(lost).toContainEqual(
      expect.objectContaining({ command: expect.objectContaining({ type: 'slot-move-cancel' }) }),
    )
    for (let slot = 0; slot < 2 * SLOTS; slot++) mesh.step({ type: 'tick' })
    mesh.commands.length = 0
    mesh.setMembers([{ ...first!, weight: 0 }, ...others])
    mesh.settle(2_000)
    expect(mesh.commands).not.toContain('slot-move-promote')
  })

  it('completes a drain when a target peer dies and only two other peers remain', () => {
    const mesh = new RepairMesh()
    mesh.setMembers(members(4))
    mesh.settle(1_000)
    mesh.put(40)
    mesh.settle()
    mesh.setMembers(mesh.members.map(each => (each.peerId === 'peer2' ? { ...each, weight: 0 } : each)))
    const isMoving = (): boolean =>
      Array.from({ length: SLOTS }, (_, slot) => mesh.slots.row(slot)).some(
        ({ owners, pending }) =>
          owners.includes(asPeerId('peer2')) &&
          pending.includes(asPeerId('peer3')) &&
          !owners.includes(asPeerId('peer3')),
      )
    for (let step = 0; step < 50 && !isMoving(); step++) {
      mesh.perform()
      mesh.step({ type: 'tick' })
    }
    expect(isMoving()).toBe(true)
    mesh.setState(asPeerId('peer3'), 'dead')
    mesh.settle()
    for (let slot = 0; slot < SLOTS; slot++) {
      expect(mesh.slots.row(slot)).toMatchObject({ pending: [], retiring: [] })
      expect(mesh.slots.row(slot).owners).not.toContain('peer2')
    }
    expect(mesh.disks.get(asPeerId('peer2'))).toEqual(new Set())
  })

  it('limits the owners of a slot to the number of peers with a positive weight', () => {
    const mesh = new RepairMesh()
    mesh.setMembers(members(3).map((each, id) => (id === 2 ? { ...each, weight: 0 } : each)))
    mesh.settle(1_000)
    mesh.put(20)
    mesh.setMembers([
      ...mesh.members.map(each => (each.peerId === 'peer0' ? { ...each, weight: 0 } : each)),
      member(3),
    ])
    mesh.settle()
    for (let slot = 0; slot < SLOTS; slot++) {
      expect(mesh.slots.row(slot)).toMatchObject({ pending: [], retiring: [] })
      expect(mesh.slots.row(slot).owners.toSorted()).toEqual(['peer1', 'peer3'])
    }
    expect(mesh.disks.get(asPeerId('peer0'))).toEqual(new Set())
  })

  it('adds replicas up to three as a one-peer mesh grows', () => {
    const mesh = new RepairMesh()
    mesh.setMembers(members(1))
    mesh.settle(1_000)
    mesh.put(20)
    for (const count of [2, 3, 4]) {
      mesh.setMembers(members(count))
      mesh.settle()
      mesh.expectHealthy()
    }
  })

  it('keeps dead owners in the slot table until a peer joins to replace them', () => {
    const mesh = settledMesh()
    for (const id of [0, 1, 2]) mesh.setState(asPeerId(`peer${id}`), 'dead')
    mesh.settle()
    for (let slot = 0; slot < SLOTS; slot++) expect(mesh.slots.row(slot).owners).toHaveLength(3)
    mesh.setMembers([...mesh.members, member(7)])
    mesh.settle()
    for (let slot = 0; slot < SLOTS; slot++) {
      expect(mesh.slots.row(slot).owners.toSorted()).toEqual(['peer3', 'peer4', 'peer7'])
      // A block that was only on the dead peers waits for one of them.
      for (const { holders } of mesh.namespace.blocksInSlot(slot)) {
        if (holders.some(peer => mesh.alive().includes(peer))) expect(holders).toHaveLength(3)
      }
    }
    mesh.setState(asPeerId('peer0'), 'alive')
    mesh.setState(asPeerId('peer1'), 'alive')
    mesh.setState(asPeerId('peer2'), 'alive')
    mesh.settle()
    mesh.expectHealthy({ garbage: true })
  })

  it('restores a replica that was removed from the holders of its block with one copy', () => {
    const mesh = settledMesh()
    const slot = mesh.namespace.slotsWithData()[0]!
    const [block] = mesh.namespace.blocksInSlot(slot)
    const corrupt = block!.holders[1]!
    mesh.disks.get(corrupt)!.delete(block!.blockId)
    const context = { index: 9, term: 1, timeMs: mesh.nowMs }
    const change = { blockId: block!.blockId, remove: [corrupt] }
    mesh.namespace.apply({ type: 'report-holders', blocks: [change] }, context)
    mesh.step({ type: 'blocks-changed', slots: [slot] })
    mesh.settle(1_000)
    expect(mesh.copies).toBe(1)
    mesh.expectHealthy()
  })

  it('finds unreported changes in its full rescan', () => {
    const mesh = settledMesh({ rescanMs: 10_000 })
    const [block] = mesh.namespace.blocksInSlot(mesh.namespace.slotsWithData()[0]!)
    const lost = block!.holders[0]!
    mesh.disks.get(lost)!.delete(block!.blockId)
    const change = { blockId: block!.blockId, remove: [lost] }
    mesh.namespace.apply(
      { type: 'report-holders', blocks: [change] },
      { index: 9, term: 1, timeMs: mesh.nowMs },
    )
    mesh.settle(11_000)
    mesh.expectHealthy()
  })

  it('recovers when a new owner dies during the move', () => {
    const mesh = settledMesh({ copiesMax: 1 })
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.nowMs += 1_100
    mesh.step({ type: 'tick' })
    const newOwner = asPeerId('peer1')
    while (!mesh.slots.moving().some(slot => mesh.slots.row(slot).pending.includes(newOwner))) {
      expect(mesh.perform()).toBe(true)
    }
    mesh.setState(asPeerId('peer1'), 'dead')
    mesh.settle()
    mesh.expectHealthy()
  })

  it('retries a failed copy until it succeeds', () => {
    const mesh = settledMesh()
    mesh.broken.add(asPeerId('peer4'))
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.settle(20_000)
    expect(mesh.slots.moving().length).toBeGreaterThan(0)
    mesh.broken.clear()
    mesh.settle()
    mesh.expectHealthy()
  })

  it('resumes from the slot table after a leader change at any step', () => {
    for (let steps = 0; steps < 60; steps += runs(7, 3)) {
      const mesh = settledMesh()
      mesh.setState(asPeerId('peer0'), 'left')
      for (let step = 0; step < steps; step++) mesh.perform()
      mesh.changeLeader()
      mesh.settle()
      mesh.expectHealthy({ garbage: true })
    }
  })

  it('replans when its command is refused or never answered', () => {
    const mesh = settledMesh({ effectTimeoutMs: 2_000 })
    const before = mesh.repair.step({ type: 'members-changed', members: members(6) }, mesh.nowMs)
    expect(before.map(effect => effect.type)).toEqual(['propose'])
    // The effect is dropped, so the planner must propose again after the timeout.
    mesh.setMembers(members(6))
    expect(mesh.waiting).toBe(0)
    mesh.settle()
    mesh.expectHealthy()
  })

  it('retries a silent copy after the timeout, but not one that reports progress', () => {
    const mesh = settledMesh({ effectTimeoutMs: 2_000, copiesPerPeerMax: 256 })
    mesh.setState(asPeerId('peer0'), 'left')
    while (mesh.copying().length < 2) {
      mesh.perform()
      mesh.step({ type: 'tick' })
    }
    const [moving, silent] = mesh.copying()
    for (let seconds = 0; seconds < 60; seconds++) {
      mesh.nowMs += 1_000
      mesh.step({ type: 'copy-progress', blockId: moving!.blockId, peer: moving!.to })
    }
    const asked = (copy: typeof moving): number =>
      mesh.copying().filter(({ blockId, to }) => blockId === copy?.blockId && to === copy.to).length
    expect(asked(moving)).toBe(1)
    expect(asked(silent)).toBeGreaterThan(1)
  })

  it('respects the limits on concurrent copies and moving slots', () => {
    const mesh = settledMesh({ copiesMax: 3, copiesPerPeerMax: 2, movingShareMax: 0.125 })
    mesh.setState(asPeerId('peer0'), 'left')
    for (let ms = 0; ms < 60_000; ms += 100) {
      mesh.nowMs += 100
      mesh.step({ type: 'tick' })
      expect(mesh.copying().length).toBeLessThanOrEqual(3)
      const begun = mesh.slots.moving().filter(slot => mesh.slots.row(slot).pending.length > 0)
      expect(begun.length).toBeLessThanOrEqual(SLOTS / 8)
      mesh.perform()
    }
    mesh.settle()
    mesh.expectHealthy()
  })

  it('copies a last live replica despite the grace period, and deletes the copy when the owners return', () => {
    const mesh = settledMesh({ graceMs: 1_000_000 })
    const blocks = mesh.namespace.slotsWithData().flatMap(slot => mesh.namespace.blocksInSlot(slot))
    const gone = blocks[0]!.holders.slice(0, 2)
    const single = blocks.filter(({ holders }) => gone.every(peer => holders.includes(peer))).length
    for (const peer of gone) mesh.setState(peer, 'dead')
    mesh.settle(2_000)
    expect(mesh.fewestCopies()).toBe(2)
    expect(mesh.copies).toBe(single)
    expect(mesh.commands.filter(type => type.startsWith('slot'))).toEqual([])
    for (const peer of gone) mesh.setState(peer, 'alive')
    mesh.settle(2_000)
    expect(mesh.copies).toBe(single)
    mesh.expectHealthy()
  })

  it('starts urgent copies beyond the limit on concurrent copies', () => {
    const mesh = settledMesh({ graceMs: 1_000_000, copiesMax: 1, copiesPerPeerMax: 1 })
    const [block] = mesh.namespace.blocksInSlot(mesh.namespace.slotsWithData()[0]!)
    mesh.setState(block!.holders[0]!, 'dead')
    mesh.setState(block!.holders[1]!, 'dead')
    expect(mesh.copying().filter(({ urgent }) => urgent).length).toBeGreaterThan(1)
    mesh.settle(2_000)
    expect(mesh.fewestCopies()).toBe(2)
  })

  it('picks another target when an urgent copy to the preferred peer fails', () => {
    const mesh = settledMesh({ graceMs: 1_000_000 })
    const [block] = mesh.namespace.blocksInSlot(mesh.namespace.slotsWithData()[0]!)
    for (const peer of block!.holders.slice(0, 2)) mesh.setState(peer, 'dead')
    const others = mesh.alive().filter(peer => !block!.holders.includes(peer))
    mesh.broken.add(others[0]!)
    mesh.settle(5_000)
    expect(mesh.fewestCopies()).toBeGreaterThanOrEqual(2)
  })

  it('cancels unfinished moves when the peer that they replace returns', () => {
    const mesh = settledMesh()
    const held = mesh.disks.get(asPeerId('peer0'))!.size
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.nowMs += 1_100
    mesh.step({ type: 'tick' })
    while (mesh.slots.moving().length === 0) expect(mesh.perform()).toBe(true)
    mesh.setState(asPeerId('peer0'), 'alive')
    mesh.settle()
    mesh.expectHealthy()
    expect(mesh.commands).toContain('slot-move-cancel')
    // Copies in flight finish, but most of the peer's blocks are never copied.
    expect(mesh.copies).toBeLessThan(held / 2)
    for (let slot = 0; slot < SLOTS; slot++) expect(mesh.slots.row(slot).retiring).toEqual([])
  })

  it('leaves a quarantined peer its replicas, but gives it no new ones until it is released', () => {
    const mesh = settledMesh()
    mesh.setMembers([...members(5), { ...member(5), quarantined: true }])
    mesh.settle(5_000)
    expect(mesh.disks.get(asPeerId('peer5'))).toEqual(new Set())
    expect(mesh.commands).toEqual([])
    const held = mesh.disks.get(asPeerId('peer1'))!.size
    mesh.setMembers(members(5).map(each => ({ ...each, quarantined: each.peerId === 'peer1' })))
    mesh.settle(5_000)
    expect(mesh.disks.get(asPeerId('peer1'))!.size).toBe(held)
    mesh.setMembers(members(6))
    mesh.settle()
    mesh.expectHealthy()
    expect(mesh.disks.get(asPeerId('peer5'))!.size).toBeGreaterThan(0)
  })

  it('restores three replicas when a peer leaves and the other peer on its host is quarantined', () => {
    const mesh = new RepairMesh()
    const onHost = (id: number, host: string) => ({ ...member(id), host })
    const all = [onHost(0, 'a'), onHost(1, 'b'), onHost(2, 'c'), onHost(3, 'b'), onHost(4, 'c')]
    mesh.setMembers(all)
    mesh.settle(1_000)
    mesh.put(20)
    mesh.setMembers(
      all
        .map(each => (each.host === 'c' ? { ...each, quarantined: true } : each))
        .map(each => (each.peerId === 'peer2' ? { ...each, state: 'left' as const } : each)),
    )
    mesh.settle()
    const owners = Array.from({ length: SLOTS }, (_, slot) => mesh.slots.row(slot).owners)
    for (const list of owners) expect(list).not.toContain('peer2')
    expect(mesh.fewestCopies()).toBe(3)
    mesh.setMembers(mesh.members.map(each => ({ ...each, quarantined: false })))
    mesh.settle()
    mesh.expectHealthy()
  })

  it('rebalances to a healthy state when a peer returns after its slots were reassigned', () => {
    const mesh = settledMesh()
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.settle(10_000)
    mesh.copies = 0
    mesh.setState(asPeerId('peer0'), 'alive')
    mesh.settle()
    // Blocks still on its disk need no transfer. Its collector deletes those that it no longer owns.
    mesh.expectHealthy({ garbage: true })
  })

  it('moves slots away from a running peer whose weight is lowered', () => {
    const mesh = settledMesh()
    mesh.setMembers(members(5).map(each => (each.peerId === 'peer1' ? { ...each, weight: 0.25 } : each)))
    mesh.settle()
    mesh.expectHealthy()
    const owned = (peer: string): number =>
      Array.from({ length: SLOTS }, (_, slot) => mesh.slots.row(slot)).filter(({ owners }) =>
        owners.includes(asPeerId(peer)),
      ).length
    expect(owned('peer1')).toBeLessThan(owned('peer2') / 2)
  })

  it('converges after random deaths, returns, joins and leader changes', async () => {
    await fc.assert(
      fc.property(fc.integer(), seed => {
        const random = seededRandom(seed)
        const mesh = new RepairMesh({ copiesMax: 4, copiesPerPeerMax: 2, effectTimeoutMs: 5_000 })
        mesh.setMembers(members(4))
        mesh.settle(1_000)
        let next = 4
        for (let round = 0; round < 200; round++) {
          mesh.nowMs += below(random, 300)
          mesh.step({ type: 'tick' })
          const dead = mesh.members.filter(each => each.state === 'dead')
          const roll = below(random, 100)
          // At most one peer is away at a time, so that nothing may ever be lost.
          if (roll < 4) mesh.put(1 + below(random, 6))
          else if (
            roll < 6 &&
            dead.length === 0 &&
            mesh.namespace.underReplicated(new Set(mesh.alive())).length === 0
          ) {
            mesh.setState(mesh.alive()[below(random, mesh.alive().length)]!, 'dead')
          } else if (roll < 9 && dead.length > 0) mesh.setState(dead[0]!.peerId, 'alive')
          else if (roll < 10 && next < 9) mesh.setMembers([...mesh.members, member(next++)])
          else if (roll < 12) mesh.changeLeader()
          else mesh.perform(below(random, Math.max(1, mesh.waiting)))
        }
        for (const each of mesh.members) if (each.state === 'dead') mesh.setState(each.peerId, 'alive')
        mesh.settle(30_000)
        mesh.expectHealthy({ garbage: true })
      }),
      { numRuns: runs(12, 40) },
    )
  })
})
