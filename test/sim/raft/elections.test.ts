import { describe, expect, it } from 'vitest'
import { runs } from '../../support/seeds.ts'
import { CLEAN_LINK } from '../fake-network.ts'
import { LogMesh } from './log-mesh.ts'

const KILLS = runs(50, 500)

/** The longest time without a leader. It is killed with an entry under way, so that the logs of the others differ. */
function longestFailoverMs(peers: number, prepare: (mesh: LogMesh) => void = () => {}): number {
  const times = Array.from({ length: KILLS }, (_, seed) => {
    const mesh = new LogMesh(seed, peers)
    const { world, leader } = mesh
    world.network.faults = { ...CLEAN_LINK, maxMs: 15 }
    prepare(mesh)
    const other = mesh.running.findLast(peer => peer !== leader)!
    if (seed % 2 === 0)
      world.network.setLink(leader.machine.self, other.machine.self, { ...CLEAN_LINK, loss: 1 })
    mesh.propose()
    // TCP delivers nothing after the end of a connection, unlike the fake network.
    mesh.run(15)
    for (const peer of world.peers())
      world.network.setLink(leader.machine.self, peer, { ...CLEAN_LINK, loss: 1 })
    mesh.run(15)
    world.crash(leader.machine.self)
    return mesh.until(() => mesh.hasLeader)
  })
  return Math.max(...times)
}

describe('elections', () => {
  it.for([3, 5])(
    'a killed leader of %i voters has a successor within a second',
    async (peers, { annotate }) => {
      const longestMs = longestFailoverMs(peers)
      await annotate(`the longest of ${KILLS}: ${longestMs} ms`)
      expect(longestMs).toBeLessThan(1_000)
    },
  )

  it('a voter that can send but not receive does not delay an election', () => {
    const longestMs = longestFailoverMs(5, ({ world, leader, running }) => {
      const deaf = running.find(peer => peer !== leader)!.machine.self
      for (const peer of running) if (peer !== leader) world.network.cut(peer.machine.self, deaf)
    })
    expect(longestMs).toBeLessThan(1_200)
  })

  it('under overload, a voter whose pre-votes have long gone unanswered does not delay an election', () => {
    const mesh = new LogMesh(1, 5)
    const { world, leader } = mesh
    const [deaf, ...others] = mesh.running.filter(peer => peer !== leader)
    const { self: from, term, log } = deaf!.machine
    mesh.slowdown = 8
    for (const peer of world.peers()) world.network.cut(peer, from)
    mesh.run(30_000)
    world.crash(leader.machine.self)
    const message = { type: 'pre-vote', term: term + 1, lastIndex: log.lastIndex, lastTerm: term } as const
    for (const peer of others) {
      peer.connection(leader.machine.self, 'closed')
      peer.step({ type: 'received', from, message })
    }
    expect(mesh.until(() => mesh.hasLeader)).toBeLessThan(1_000)
  })

  it('overload changes neither term nor voters, and delays no election after a kill', () => {
    const mesh = new LogMesh(1, 12)
    const { machine } = mesh.leader
    const { term, voters, self } = machine
    const followers = voters.filter(voter => voter !== self)
    mesh.slowdown = 8
    for (const [starved, ms] of [
      [[self], 6_000],
      [followers, 6_000],
      [followers.slice(3), 20_000],
    ] as const) {
      for (const peer of starved) mesh.world.pause(peer)
      mesh.run(ms)
      mesh.world.heal()
      mesh.run(1_000)
    }
    expect(machine).toMatchObject({ role: 'leader', term, voters })
    mesh.world.crash(self)
    expect(mesh.until(() => mesh.hasLeader)).toBeLessThan(1_000)
  })

  it('a leadership transfer under steady writes takes one term, and a second transfer request is ignored', () => {
    for (let seed = 1; seed <= 10; seed++) {
      const mesh = new LogMesh(seed, 5)
      const { leader } = mesh
      const { term } = leader.machine
      const [first, second] = mesh.running.filter(peer => peer !== leader).map(({ machine }) => machine)
      mesh.propose()
      for (const to of [first!.self, second!.self]) leader.step({ type: 'transfer-requested', to })
      for (let ms = 0; ms < 200; ms += 2) {
        if (mesh.hasLeader) mesh.propose()
        mesh.run(2)
      }
      expect(first).toMatchObject({ role: 'leader', term: term + 1 })
    }
  })

  it('a follower that receives heartbeats needs no timer ticks', () => {
    const mesh = new LogMesh(1, 7)
    let ticks = 0
    for (const peer of mesh.running.filter(each => each !== mesh.leader)) {
      const step = peer.step.bind(peer)
      peer.step = event => {
        if (event.type === 'ticked') ticks++
        step(event)
      }
    }
    mesh.run(10_000)
    expect(ticks).toBe(0)
  })
})
