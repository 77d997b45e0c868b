import { describe, expect, it } from 'vitest'
import { asPeerId } from '../../src/base/index.ts'
import type { PeerId } from '../../src/base/index.ts'
import { raftDefaults } from '../../src/gossip/config.ts'
import { genesisRaftState } from '../../src/gossip/raft/raft-types.ts'
import { emptyRaftState } from '../support/empty-raft-state.ts'
import { runs } from '../support/seeds.ts'
import { FakeDisk } from './fake-disk.ts'
import { MemberChecker } from './membership/member-checker.ts'
import { PeerProgram } from './peer-program.ts'
import { RaftChecker } from './raft/raft-checker.ts'
import { Trace } from './trace.ts'
import { World } from './world.ts'

const SEEDS = Array.from({ length: runs(1, 20) }, (_, index) => index + 1)
/** 20 Mbit/s. */
const BYTES_PER_SECOND = 2_500_000
const VOTERS_MAX = 5

/** Hashing large entries would take most of the time. */
class NoTrace extends Trace {
  override add(): void {}
}

/** Membership and log of a mesh on links of 20 Mbit/s, which has settled. */
class Mesh {
  readonly world: World
  readonly peers: PeerId[]
  readonly members = new MemberChecker()
  readonly log = new RaftChecker()
  readonly programs = new Map<PeerId, PeerProgram>()
  readonly leader: PeerId
  readonly followers: PeerId[]
  readonly #term: number

  constructor(seed: number, size: number) {
    this.world = new World(seed, new NoTrace())
    this.peers = Array.from({ length: size }, (_, index) => asPeerId(`p${index}`))
    const voters = this.peers.slice(0, VOTERS_MAX)
    for (const peer of this.peers) {
      const disk = new FakeDisk(voters.includes(peer) ? genesisRaftState(voters, 1_000) : emptyRaftState())
      this.world.network.setBandwidth(peer, BYTES_PER_SECOND)
      this.world.add(peer, around => {
        const program = new PeerProgram(around, {
          raft: { disk, checker: this.log, options: raftDefaults, flushMs: 5 },
          members: { join: voters.filter(voter => voter !== peer), checker: this.members },
        })
        this.programs.set(peer, program)
        return program
      })
    }
    expect(this.world.time.runUntilTrue(() => this.isWell(), 30_000)).toBe(true)
    this.leader = this.peers.find(peer => this.log.machine(peer).ready)!
    this.followers = this.peers.filter(peer => peer !== this.leader)
    this.#term = this.log.machine(this.leader).term
  }

  /** All see each other alive, are connected, and follow one leader. */
  isWell(): boolean {
    const { peers, world } = this
    const leader = peers.find(peer => this.log.machine(peer).ready)
    return (
      leader !== undefined &&
      this.members.agreed(peers) &&
      peers.every(peer => this.log.machine(peer).leader === leader) &&
      peers.every(from => peers.every(to => !world.network.isCut(from, to)))
    )
  }

  /** Lets time pass. @returns what went wrong meanwhile */
  watch(forMs: number): { isDeposed: boolean; isSuspected: boolean } {
    const seen = { isDeposed: false, isSuspected: false }
    this.world.time.runUntilTrue(() => {
      const { role, term } = this.log.machine(this.leader)
      seen.isDeposed ||= role !== 'leader' || term !== this.#term
      seen.isSuspected ||= !this.members.agreed(this.peers)
      return false
    }, forMs)
    return seen
  }

  /** The peers sleep for 15 s, and wake at other addresses. */
  carryAway(peers: readonly PeerId[]): void {
    const { world } = this
    for (const peer of peers) world.pause(peer)
    world.network.partition(peers, this.peers)
    world.time.runUntil(world.time.nowMs + 15_000)
    for (const peer of peers) world.move(peer)
    world.network.healPartitions()
    for (const peer of peers) world.resume(peer)
  }
}

const UNHARMED = { isDeposed: false, isSuspected: false }

describe.each(SEEDS)('seed %i', seed => {
  describe('the leader sends 6 MB to each peer', () => {
    function played(hasBulkConnections: boolean): ReturnType<Mesh['watch']> {
      const mesh = new Mesh(seed, 6)
      const { network } = mesh.world
      network.hasBulkConnections = hasBulkConnections
      let sent = 0
      for (const peer of mesh.followers) network.transfer(mesh.leader, peer, 6_000_000, () => sent++)
      const early = mesh.watch(11_500)
      expect(sent, 'the link needs 12 s').toBe(0)
      mesh.watch(1_000)
      expect(sent).toBe(5)
      return early
    }

    it('and is deposed if heartbeats queue behind the data on one connection', () => {
      expect(played(false)).toEqual({ isDeposed: true, isSuspected: true })
    })

    it('and stays leader if heartbeats use a separate connection', () => {
      expect(played(true)).toEqual(UNHARMED)
    })
  })

  it('a burst of large log entries causes no election and no suspicion', () => {
    const mesh = new Mesh(seed, 9)
    const { raft } = mesh.programs.get(mesh.leader)!
    for (let command = 1; command <= 30; command++) raft.propose(command, new Uint8Array(100_000))
    expect(mesh.watch(20_000)).toEqual(UNHARMED)
    expect(mesh.log.acked.size).toBe(30)
  })

  describe('two peers resume from sleep with new addresses', () => {
    function isBackWithin(limitMs: number, change: (mesh: Mesh) => void = () => {}): boolean {
      const mesh = new Mesh(seed, 5)
      change(mesh)
      mesh.carryAway(mesh.followers.slice(0, 2))
      return mesh.world.time.runUntilTrue(() => mesh.isWell(), limitMs)
    }

    it('and all peers reconnect within 10 s, including these two to each other', () => {
      expect(isBackWithin(10_000)).toBe(true)
    })

    it('and the mesh does not recover without connection liveness checks', () => {
      expect(isBackWithin(60_000, ({ world }) => (world.network.addresses.isWatched = false))).toBe(false)
    })

    it('and the mesh does not recover unless they announce their addresses', () => {
      const silence = ({ programs }: Mesh): void => {
        for (const program of programs.values()) program.moved = () => {}
      }
      expect(isBackWithin(60_000, silence)).toBe(false)
    })
  })

  it('a follower that can send to the leader but not receive from it does not depose it', () => {
    const mesh = new Mesh(seed, 5)
    mesh.world.network.cut(mesh.leader, mesh.followers[0]!)
    expect(mesh.watch(30_000).isDeposed).toBe(false)
  })
})
