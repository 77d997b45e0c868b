import { describe, expect, it } from 'vitest'
import { asPeerId, below, seededRandom, type PeerId, type Random } from '../../../src/base/index.ts'
import { runs } from '../../support/seeds.ts'
import { check } from '../check.ts'
import { VOTERS_MUTANTS } from './mutants.ts'
import type { Mutant } from './raft-program.ts'
import { ZonedMesh } from './zoned-mesh.ts'

/** Long enough to find a peer dead, and to remove or replace it as a voter. */
const SETTLE_MS = 17_000
/** Long enough for an election. */
const FAILOVER_MS = 8_000
const FIVE = ['a1', 'a2', 'b1', 'b2', 'c1']
const TEMPORARY = ['t1', 't2', 't3', 't4', 't5']

function seeds(few: number, many: number): number[] {
  return Array.from({ length: runs(few, many) }, (_, at) => at + 1)
}

function shuffled<T>(items: readonly T[], random: Random): T[] {
  const rest = [...items]
  return items.flatMap(() => rest.splice(below(random, rest.length), 1))
}

function started(seed: number, names: readonly string[], mutant?: Mutant): ZonedMesh {
  const mesh = new ZonedMesh(seed, names, mutant)
  mesh.run(6_000)
  return mesh
}

function followersOf(mesh: ZonedMesh): PeerId[] {
  return mesh.voters.filter(voter => voter !== mesh.leader?.machine.self)
}

/** Many faults last longer than a voter may be away, and others end at about the time of its removal. */
function injectFault(mesh: ZonedMesh, random: Random): void {
  const { world } = mesh
  const some = shuffled(world.peers(), random).slice(0, 1 + below(random, 3))
  const zone = mesh.peersIn('abct'.charAt(below(random, 4)))
  const victims = [some, zone, shuffled(mesh.voters, random).slice(0, 2)][below(random, 3)] ?? []
  const faults = [
    () => victims.forEach(peer => world.crash(peer)),
    () => victims.forEach(peer => world.pause(peer)),
    () => mesh.isolate(victims),
    () => victims.forEach(from => some.forEach(to => from !== to && world.network.cut(from, to))),
  ]
  if (random.next() < 0.5) world.heal()
  faults[below(random, faults.length)]?.()
  mesh.run(random.next() < 0.5 ? 12_500 + below(random, 1_500) : below(random, 16_000))
}

/** Peers join in random order and suffer faults. Afterwards, any one zone may be lost. */
function survivesFaults(seed: number, mutant?: Mutant): void {
  const random = seededRandom(seed)
  const permanent = [...FIVE, 'a3', 'c2', 'a4'].slice(0, seed % 2 === 0 ? 5 : 7 + below(random, 2))
  const [founder = '', ...others] = shuffled(permanent, random)
  const mesh = new ZonedMesh(seed, [founder], mutant)
  for (const peer of shuffled([...others, ...TEMPORARY.slice(0, 3)], random)) {
    mesh.join(peer)
    mesh.run(below(random, 1_500))
  }
  for (let fault = 0; fault < 5; fault++) injectFault(mesh, random)
  mesh.world.heal()
  mesh.run(SETTLE_MS)
  mesh.checkAgreement()
  check(mesh.votersByZone.join() === '1,2,2', `the voters are not spread: ${mesh.voters.join()}`)
  mesh.isolate(mesh.peersIn('abc'.charAt(seed % 3)))
  mesh.run(4_000)
  check(mesh.writesWithin(FAILOVER_MS), 'writes stop without one zone')
}

/** Five voters lose two for good, and then a third one for a long time. */
function shrinks(seed: number, mutant?: Mutant): void {
  const mesh = started(seed, [...FIVE, 't1', 't2'], mutant)
  const { world } = mesh
  const [first, second, third, fourth] = shuffled(FIVE.map(asPeerId), world.random)
  for (const peer of [first!, second!]) world.destroy(peer)
  mesh.run(FAILOVER_MS + SETTLE_MS)
  world.crash(third!)
  check(mesh.writesWithin(FAILOVER_MS), 'writes stop when a third peer fails')
  mesh.run(SETTLE_MS)
  world.start(third!)
  world.crash(fourth!)
  check(mesh.writesWithin(FAILOVER_MS), 'a voter of the last three has lost its vote')
}

describe('voters in zones', () => {
  it.for(seeds(6, 300))('keep Raft safe under faults, and end evenly spread (seed %i)', seed => {
    survivesFaults(seed)
  })

  it.for(seeds(3, 50))('shrink from five to three, but no further (seed %i)', seed => {
    shrinks(seed)
  })

  it('shrink only on the side of a partition that has the majority, and grow again when it heals', () => {
    const mesh = started(1, FIVE)
    const minority = [mesh.leader!.machine.self, followersOf(mesh)[0]!]
    mesh.isolate(minority)
    mesh.run(FAILOVER_MS + SETTLE_MS)
    expect(mesh.voters).toEqual(FIVE.filter(peer => !minority.includes(asPeerId(peer))))
    for (const peer of minority) {
      expect(mesh.checker.machine(peer).ready).toBe(false)
      expect(mesh.checker.machine(peer).voters).toHaveLength(5)
    }
    const { self, term } = mesh.leader!.machine
    mesh.world.heal()
    mesh.run(6_000)
    expect(mesh.leader?.machine).toMatchObject({ self, term })
    expect(mesh.voters).toEqual(FIVE)
    mesh.checkAgreement()
  })

  it('two voters that were removed while away elect nobody, not even with one of the remaining three', () => {
    const mesh = started(1, FIVE)
    const { world } = mesh
    const removed = followersOf(mesh).slice(0, 2)
    for (const peer of removed) world.crash(peer)
    mesh.run(SETTLE_MS)
    for (const peer of mesh.voters.slice(0, 2)) world.crash(peer)
    for (const peer of removed) world.start(peer)
    expect(mesh.writesWithin(20_000)).toBe(false)
    world.heal()
    mesh.run(SETTLE_MS)
    expect(mesh.voters).toEqual(FIVE)
    mesh.checkAgreement()
  })

  it.for(seeds(2, 50))('are five again after the whole mesh has restarted slowly (seed %i)', seed => {
    const mesh = started(seed, FIVE)
    const { world } = mesh
    for (const peer of shuffled(world.peers(), world.random)) {
      world.crash(peer)
      mesh.run(SETTLE_MS)
    }
    for (const peer of shuffled(world.peers(), world.random)) {
      world.start(peer)
      mesh.run(SETTLE_MS)
    }
    expect(mesh.voters).toEqual(FIVE)
    mesh.checkAgreement()
  })

  it('are spread again after a lost zone has returned', () => {
    const mesh = started(1, [...FIVE, 'a3', 'b3', 'c2'])
    for (const peer of mesh.peersIn('c')) mesh.world.crash(peer)
    mesh.run(SETTLE_MS)
    expect(mesh.votersByZone).toEqual([2, 3])
    mesh.world.heal()
    mesh.run(6_000)
    expect(mesh.votersByZone).toEqual([1, 2, 2])
  })

  it.for([3, 7])('lose five temporary peers at once without an election or a stall (%i permanent)', count => {
    const mesh = started(1, [...[...FIVE, 'c2', 'c3'].slice(0, count), 't0', ...TEMPORARY])
    const { self, term, voters } = mesh.leader!.machine
    expect(mesh.leader?.machine.hasTree).toBe(true)
    for (const peer of TEMPORARY) mesh.world.destroy(asPeerId(peer))
    for (let write = 0; write < 60; write++) expect(mesh.writesWithin(250)).toBe(true)
    expect(mesh.leader?.machine).toMatchObject({ self, term, voters })
    mesh.checkAgreement()
  })

  it('feed permanent learners themselves, although temporary peers with lower ids fill a level of the tree', () => {
    const temporary = Array.from({ length: 30 }, (_, at) => `t${at}`)
    const mesh = started(1, [...FIVE, 'z1', 'z2', 'z3', ...temporary])
    mesh.run(10_000)
    const learners = mesh.peersIn('z').filter(peer => !mesh.voters.includes(peer))
    expect(learners).not.toEqual([])
    for (const peer of learners) expect(mesh.voters).toContain(mesh.checker.machine(peer).parent)
  })
})

describe('the simulations catch a leader that', () => {
  const CAUGHT: Record<keyof typeof VOTERS_MUTANTS, [play: typeof shrinks, harm: RegExp]> = {
    'promotes temporary peers': [shrinks, /a temporary peer votes/],
    'ignores zones': [survivesFaults, /not spread/],
    'never removes a dead voter without a replacement': [shrinks, /when a third peer fails/],
    'removes dead voters of the last three': [shrinks, /has lost its vote/],
  }
  it.for(Object.entries(VOTERS_MUTANTS))('%s', ([name, voters]) => {
    const [play, harm] = CAUGHT[name as keyof typeof CAUGHT]
    expect(() => {
      for (let seed = 1; seed <= 20; seed++) play(seed, { voters })
    }).toThrow(harm)
  })
})
