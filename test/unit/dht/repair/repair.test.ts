import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { asPeerId, below, seededRandom, type PeerId } from '../../../../src/base/index.ts'
import { member, members, RepairMesh, settledMesh, SLOTS } from '../../../support/dht/repair-mesh.ts'
import { runs } from '../../../support/seeds.ts'

describe('repair', () => {
  it('assigns an empty mesh in one entry', () => {
    const mesh = new RepairMesh()
    mesh.setMembers(members(3))
    mesh.settle(1_000)
    expect(mesh.commands).toEqual(['slots-assign'])
    mesh.expectHealthy()
  })

  it('copies nothing and proposes nothing while all is well', () => {
    const mesh = settledMesh()
    mesh.settle()
    expect(mesh.commands).toEqual([])
    expect(mesh.copies).toBe(0)
  })

  it('needs no ticks while all is well, but does during a grace', () => {
    const mesh = settledMesh()
    expect(mesh.repair.idleForMs(mesh.nowMs)).toBeGreaterThan(0)
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.settle(500)
    expect(mesh.repair.idleForMs(mesh.nowMs)).toBe(0)
  })

  it('plans for the joins of a large mesh together, and for a departure at once', () => {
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

  it('waits out the grace before it replaces a dead peer, and does nothing when it comes back in time', () => {
    const mesh = settledMesh()
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.settle(900)
    expect(mesh.commands).toEqual([])
    mesh.setState(asPeerId('peer0'), 'alive')
    mesh.settle(5_000)
    expect(mesh.commands).toEqual([])
    mesh.expectHealthy()
  })

  it('gives the slots of a dead peer new owners after the grace: begin, copy, promote, then retire', () => {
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

  it('replaces a peer that left at once', () => {
    const mesh = settledMesh({ graceMs: 1_000_000 })
    mesh.setState(asPeerId('peer3'), 'left')
    mesh.settle()
    mesh.expectHealthy()
  })

  it('moves a newcomer its share and drops the replaced copies', () => {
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

  it('ends each drain although peers join and drain faster than slots move', () => {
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

  it('does not promote a move without its copies when the command that was to cancel it is lost', () => {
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

  it('lets a draining peer go when one that was to take its data dies permanently and two are left', () => {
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

  it('asks for no more copies than there are peers that take any', () => {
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

  it('tops up to three copies as peers join the first', () => {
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

  it('keeps the names of dead owners nobody can replace, and completes when somebody joins', () => {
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

  it('repairs a degraded write and a replica reported as corrupt', () => {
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

  it('gives up on a new owner that dies during the move', () => {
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

  it('tries a failed copy again, less and less often', () => {
    const mesh = settledMesh()
    mesh.broken.add(asPeerId('peer4'))
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.settle(20_000)
    expect(mesh.slots.moving().length).toBeGreaterThan(0)
    mesh.broken.clear()
    mesh.settle()
    mesh.expectHealthy()
  })

  it('goes on from the table after a leader change at any moment', () => {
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
    // Lost: nobody performs it. After the timeout it proposes again.
    mesh.setMembers(members(6))
    expect(mesh.waiting).toBe(0)
    mesh.settle()
    mesh.expectHealthy()
  })

  it('gives up a copy that is silent, but none that reports progress', () => {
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

  it('keeps within its bounds of copies and moving slots', () => {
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

  it('copies at once, whatever the grace, a block with one live replica left, and drops the extra copy when the owners are back', () => {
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

  it('begins urgent copies although all streams are taken by others, and marks only them', () => {
    const mesh = settledMesh({ graceMs: 1_000_000, copiesMax: 1, copiesPerPeerMax: 1 })
    const [block] = mesh.namespace.blocksInSlot(mesh.namespace.slotsWithData()[0]!)
    mesh.setState(block!.holders[0]!, 'dead')
    mesh.setState(block!.holders[1]!, 'dead')
    expect(mesh.copying().filter(({ urgent }) => urgent).length).toBeGreaterThan(1)
    mesh.settle(2_000)
    expect(mesh.fewestCopies()).toBe(2)
  })

  it('looks for another taker when the best one cannot take an urgent copy', () => {
    const mesh = settledMesh({ graceMs: 1_000_000 })
    const [block] = mesh.namespace.blocksInSlot(mesh.namespace.slotsWithData()[0]!)
    for (const peer of block!.holders.slice(0, 2)) mesh.setState(peer, 'dead')
    const others = mesh.alive().filter(peer => !block!.holders.includes(peer))
    mesh.broken.add(others[0]!)
    mesh.settle(5_000)
    expect(mesh.fewestCopies()).toBeGreaterThanOrEqual(2)
  })

  it('calls off the moves that were to replace a peer which comes back before they are done', () => {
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
    // What was on its way arrives; most of what the peer holds is never copied.
    expect(mesh.copies).toBeLessThan(held / 2)
    for (let slot = 0; slot < SLOTS; slot++) expect(mesh.slots.row(slot).retiring).toEqual([])
  })

  it('gives a quarantined peer no new copies, leaves it those it has, and its share once it is released', () => {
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

  it('places a vacant copy with steady peers only, on a taken host rather than with a quarantined one', () => {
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

  it('a peer that returns after its slots were given away loses its surplus and nothing else', () => {
    const mesh = settledMesh()
    mesh.setState(asPeerId('peer0'), 'dead')
    mesh.settle(10_000)
    mesh.copies = 0
    mesh.setState(asPeerId('peer0'), 'alive')
    mesh.settle()
    // Of what it still has on disk nothing needs to be sent: only asked for. What it is no owner of its collector takes.
    mesh.expectHealthy({ garbage: true })
  })

  it('a change of weight moves data while all peers run', () => {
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

  it('heals whatever comes: peers die, return, join and leave, leaders change, in any order of events', () => {
    fc.assert(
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
