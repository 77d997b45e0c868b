import { asPeerId, type PeerId } from '../../../src/base/index.ts'
import { raftDefaults, type RaftOptions } from '../../../src/gossip/config.ts'
import { genesisRaftState } from '../../../src/gossip/raft/raft-types.ts'
import { emptyRaftState } from '../../support/empty-raft-state.ts'
import { check } from '../check.ts'
import { FakeDisk } from '../fake-disk.ts'
import { World, type Surroundings } from '../world.ts'
import { RaftChecker } from './raft-checker.ts'
import { RaftProgram } from './raft-program.ts'

/** A mesh that runs only the log, with up to five voters, and counts what each peer does. */
export class LogMesh {
  readonly world: World
  readonly checker = new RaftChecker()
  readonly programs = new Map<PeerId, RaftProgram>()
  readonly disks = new Map<PeerId, FakeDisk>()
  /** Direct messages that each peer sent or was sent. */
  readonly messages = new Map<PeerId, number>()
  published = 0
  slowdown = 1
  #commands = 0

  constructor(seed: number, peers: number, raft: Partial<RaftOptions> = {}) {
    this.world = new World(seed)
    const names = Array.from({ length: peers }, (_, index) => asPeerId(`p${index}`))
    const voters = names.slice(0, 5)
    const live = names.map(peerId => ({ peerId, host: peerId }))
    for (const name of names) {
      const disk = new FakeDisk(voters.includes(name) ? genesisRaftState(voters, 1_000) : emptyRaftState())
      this.disks.set(name, disk)
      this.world.add(name, around => {
        const program = new RaftProgram(this.#counted(around), {
          disk,
          checker: this.checker,
          options: { ...raftDefaults, ...raft },
          flushMs: 20,
          autopilot: true,
          slowdown: () => this.slowdown,
        })
        program.setLive(live)
        this.programs.set(name, program)
        return program
      })
    }
    this.until(() => this.hasLeader)
    // All learners start at once with empty logs here, so they need a while to find their first choice of parent.
    this.run(peers > voters.length ? 45_000 : 1_000)
  }

  get running(): RaftProgram[] {
    return this.world.running().map(peer => this.programs.get(peer)!)
  }

  get hasLeader(): boolean {
    return this.running.some(({ machine }) => machine.ready)
  }

  get leader(): RaftProgram {
    return this.running.find(({ machine }) => machine.ready)!
  }

  run(ms: number): void {
    this.world.time.runUntil(this.world.time.nowMs + ms)
  }

  /** Returns the time that it took. */
  until(condition: () => boolean): number {
    const { time } = this.world
    const startMs = time.nowMs
    check(time.runUntilTrue(condition, 60_000, 5), `never: ${String(condition)}`)
    return time.nowMs - startMs
  }

  propose(): number {
    this.leader.propose(++this.#commands)
    return this.#commands
  }

  /** Commits one entry, and returns its index. */
  write(): number {
    const command = this.propose()
    this.until(() => this.checker.acked.has(command))
    return this.checker.ackedIndex
  }

  untilAllApplied(): number {
    return this.until(() => this.running.every(({ appliedIndex }) => appliedIndex >= this.checker.ackedIndex))
  }

  #counted(around: Surroundings): Surroundings {
    return {
      ...around,
      trace: () => {},
      send: (to, payload) => {
        for (const peer of [around.self, to]) this.messages.set(peer, (this.messages.get(peer) ?? 0) + 1)
        around.send(to, payload)
      },
      gossip: payload => {
        this.published++
        around.gossip(payload)
      },
    }
  }
}
