import { describe, expect, it } from 'vitest'
import { asPeerId } from '../../../src/base/index.ts'
import { parentsOf } from '../../../src/gossip/raft/tree/parents-of.ts'
import { CLEAN_LINK } from '../fake-network.ts'
import { runSeed } from '../run-seed.ts'
import { LogMesh } from './log-mesh.ts'
import { runs } from '../../support/seeds.ts'

const WRITES = 100

/** A mesh with two levels of learners, one of the lower level, and its parent. */
function deepMesh(raft = {}) {
  const mesh = new LogMesh(3, 20, { treeFanout: 2, ...raft })
  const { voters } = mesh.leader.machine
  const leaf = mesh.running.find(
    ({ machine: { parent } }) => parent !== undefined && !voters.includes(parent),
  )!
  return { mesh, leaf, parent: leaf.machine.parent! }
}

describe('the replication tree of learners', () => {
  it.for([10, 100, runs(300, 1_000)])(
    'bounds the message load on the busiest of %i peers',
    async (peers, { annotate }) => {
      const mesh = new LogMesh(7, peers)
      mesh.messages.clear()
      mesh.run(9_000)
      const idle = Math.max(...mesh.messages.values()) / 9
      mesh.messages.clear()
      for (let write = 0; write < WRITES; write++) mesh.write()
      const perWrite = Math.max(...mesh.messages.values()) / WRITES
      const lagMs = mesh.untilAllApplied()
      await annotate(
        `messages in and out: ${perWrite} a write, ${idle.toFixed(1)} a second at rest; lag ${lagMs} ms`,
      )
      expect(idle).toBeLessThan(30)
      expect(perWrite).toBeLessThan(18)
      expect(lagMs).toBeLessThan(1_000)
    },
  )

  it('is not used in a mesh of eight peers', () => {
    const mesh = new LogMesh(1, 8)
    expect(mesh.leader.machine.progress()).toHaveLength(7)
    expect(mesh.running.filter(({ machine }) => machine.parent !== undefined)).toEqual([])
  })

  it('keeps its edges and its leader while idle, and sends few announcements', () => {
    const { mesh } = deepMesh()
    const edges = () => mesh.running.map(({ machine }) => [machine.parent, machine.leader])
    const before = edges()
    mesh.published = 0
    for (let second = 0; second < 90; second++) {
      mesh.run(1_000)
      expect(edges()).toEqual(before)
    }
    expect(mesh.published).toBeLessThanOrEqual(2)
  })

  it('changes few edges when a member leaves', () => {
    const peers = Array.from({ length: 200 }, (_, at) => asPeerId(`p${at}`))
    const view = {
      peers,
      temporaryPeers: new Set<never>(),
      voters: peers.slice(0, 5),
      leader: peers[0],
      fanout: 6,
    }
    const after = { ...view, peers: peers.toSpliced(10, 1) }
    const moved = after.peers.slice(5).filter(peer => parentsOf(peer, view)[0] !== parentsOf(peer, after)[0])
    expect(moved.length).toBeLessThan(25)
  })

  it.for([
    ['crash', 700],
    ['pause', 2_200],
  ] as const)('routes around a forwarder after a %s, and returns to it', ([fault, boundMs]) => {
    const { mesh, leaf, parent } = deepMesh()
    mesh.world[fault](parent)
    mesh.write()
    expect(mesh.untilAllApplied()).toBeLessThan(boundMs)
    mesh.world.heal()
    mesh.until(() => leaf.machine.parent === parent)
  })

  it('reassigns a learner whose parent is partitioned from all other peers', () => {
    const { mesh, leaf, parent } = deepMesh()
    mesh.world.network.partition(
      [parent],
      mesh.world.peers().filter(peer => peer !== leaf.machine.self),
    )
    const index = mesh.write()
    expect(mesh.until(() => leaf.appliedIndex >= index)).toBeLessThan(6_500)
  })

  it.for(['read', 'wait', 'proposal'])('adds no round trip to a %s, even below a hung forwarder', what => {
    const { mesh, leaf, parent } = deepMesh()
    mesh.world.pause(parent)
    const index = mesh.write()
    mesh.world.network.faults = { ...CLEAN_LINK, minMs: 50, maxMs: 50 }
    const { self: peer, position } = leaf.machine
    if (what === 'read') leaf.read()
    else if (what === 'wait') leaf.step({ type: 'index-awaited', index })
    else mesh.leader.step({ type: 'proposer-answered', peer, position })
    expect(mesh.until(() => leaf.appliedIndex >= index)).toBeLessThan(what === 'proposal' ? 80 : 130)
  })

  it('propagates a new leader at once, replaces the dead voter, and reports no leader without a quorum', () => {
    const { mesh, leaf } = deepMesh()
    const dead = mesh.leader.machine.self
    mesh.world.crash(dead)
    mesh.until(() => mesh.hasLeader)
    const { machine } = mesh.leader
    expect(mesh.until(() => mesh.running.every(peer => peer.machine.leader === machine.self))).toBeLessThan(
      50,
    )
    // The first nominee does not answer.
    mesh.world.pause(asPeerId('p10'))
    mesh.until(() => machine.voters.length === 5 && !machine.voters.includes(dead))
    mesh.until(() => machine.progress().length === 4)
    for (const voter of machine.voters) mesh.world.pause(voter)
    expect(mesh.until(() => leaf.machine.leader === undefined)).toBeLessThan(10_100)
  })

  it.for(['needs a snapshot', 'lost its log'])(
    'lets the leader replicate directly to a learner that %s, until it has caught up',
    what => {
      const { mesh, leaf } = deepMesh({ snapshotEntries: 20, trailingEntries: 5 })
      const { self } = leaf.machine
      mesh.world.crash(self)
      for (let write = 0; write < 50; write++) mesh.write()
      mesh.untilAllApplied()
      if (what === 'lost its log') {
        mesh.checker.loses(self)
        mesh.disks.get(self)!.lose()
      }
      mesh.world.start(self)
      mesh.untilAllApplied()
      mesh.until(() => !mesh.checker.machine(self).forgot && mesh.leader.machine.progress().length === 4)
    },
  )

  it.for(Array.from({ length: runs(4, 100) }, (_, at) => at + 1))(
    'preserves all invariants under random faults, seed %i',
    seed => {
      expect(runSeed(seed, { tree: true }).failure).toBeUndefined()
    },
  )
})
