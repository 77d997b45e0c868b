import { describe, expect, it } from 'vitest'
import { asPeerId } from '../../src/base/index.ts'
import type { PeerId } from '../../src/base/index.ts'
import { raftDefaults } from '../../src/gossip/config.ts'
import { genesisRaftState } from '../../src/gossip/raft/raft-types.ts'
import { emptyRaftState } from '../support/empty-raft-state.ts'
import { FakeDisk } from './fake-disk.ts'
import { MemberChecker } from './membership/member-checker.ts'
import { PeerProgram } from './peer-program.ts'
import { RaftChecker } from './raft/raft-checker.ts'
import { World } from './world.ts'
import { runs } from '../support/seeds.ts'

/** A heavily overloaded machine: every process and the disk stall repeatedly. */
interface Machine {
  voters: number
  peers: number
  /** How long each process is without a processor, and with one. */
  stillMs: [min: number, max: number]
  awakeMs: [min: number, max: number]
  /** Longest flush. */
  flushMs: number
}

class StarvedMesh {
  readonly world: World
  readonly log = new RaftChecker()
  readonly peers: PeerId[]
  readonly #programs = new Map<PeerId, PeerProgram>()
  #commands = 0

  constructor(seed: number, machine: Machine) {
    const world = new World(seed)
    this.world = world
    const names = Array.from({ length: machine.peers }, (_, index) => asPeerId(`p${index}`))
    const voters = names.slice(0, machine.voters)
    const members = new MemberChecker()
    this.peers = names.map((self, index) => {
      const disk = new FakeDisk(index < voters.length ? genesisRaftState(voters, 1_000) : emptyRaftState())
      return world.add(self, around => {
        const program = new PeerProgram(around, {
          raft: { disk, checker: this.log, options: raftDefaults, flushMs: machine.flushMs },
          members: { join: [names[index === 0 ? 1 : 0]!], checker: members },
        })
        this.#programs.set(self, program)
        return program
      })
    })
    for (const peer of this.peers) this.#starve(peer, machine)
  }

  /** The longest time without a ready leader while clients write. */
  longestWithoutLeaderMs(untilMs: number): number {
    const { world } = this
    let sinceMs = world.time.nowMs
    let longestMs = 0
    let writtenMs = 0
    while (world.time.nowMs < untilMs) {
      world.time.runUntil(world.time.nowMs + 50)
      const { nowMs } = world.time
      const leader = this.peers.find(peer => this.log.machine(peer).ready)
      if (leader === undefined) longestMs = Math.max(longestMs, nowMs - sinceMs)
      else sinceMs = nowMs
      if (leader === undefined || nowMs - writtenMs < 1_000 || world.stateOf(leader) !== 'running') continue
      writtenMs = nowMs
      this.#programs.get(leader)!.raft.propose(++this.#commands)
    }
    return longestMs
  }

  #starve(peer: PeerId, { stillMs, awakeMs }: Machine): void {
    const { time, random } = this.world
    const between = ([min, max]: [number, number]): number => min + random.next() * (max - min)
    const stand = (): void => {
      this.world.pause(peer)
      time.after(between(stillMs), () => {
        this.world.resume(peer)
        time.after(between(awakeMs), stand)
      })
    }
    time.after(between(awakeMs), stand)
  }
}

const SEEDS = runs(1, 12)
const TROUBLE_MS = 180_000
const ALWAYS_STILL: Pick<Machine, 'stillMs' | 'awakeMs'> = { stillMs: [200, 3_000], awakeMs: [100, 1_500] }

/** The bounds have room over what 40 seeds showed: 47 s and 18 writes, 96 s and 26, 20 s and 72. */
const MACHINES: { name: string; machine: Machine; boundMs: number; writes: number }[] = [
  {
    name: '30 peers with two voters, paused two thirds of the time, flushes of up to 1 s',
    machine: { voters: 2, peers: 30, ...ALWAYS_STILL, flushMs: 1_000 },
    boundMs: 90_000,
    writes: 10,
  },
  {
    name: '12 peers with five voters, paused two thirds of the time, flushes of up to 4 s',
    machine: { voters: 5, peers: 12, ...ALWAYS_STILL, flushMs: 4_000 },
    boundMs: 130_000,
    writes: 10,
  },
  {
    name: '3 peers with two voters, never paused, flushes of up to 4 s',
    machine: { voters: 2, peers: 3, stillMs: [0, 0], awakeMs: [1_000, 1_000], flushMs: 4_000 },
    boundMs: 40_000,
    writes: 40,
  },
]

describe('a mesh on an overloaded machine elects a leader and commits writes', () => {
  for (const { name, machine, boundMs, writes } of MACHINES) {
    it(name, () => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const mesh = new StarvedMesh(seed, machine)
        expect(mesh.longestWithoutLeaderMs(TROUBLE_MS), `seed ${seed}`).toBeLessThan(boundMs)
        expect(mesh.log.acked.size, `seed ${seed}`).toBeGreaterThan(writes)
      }
    })
  }
})
