import { asPeerId, type PeerId } from '../../../src/base/index.ts'
import { raftDefaults } from '../../../src/gossip/config.ts'
import type { LivePeer } from '../../../src/gossip/raft/live-peer.ts'
import { genesisRaftState } from '../../../src/gossip/raft/raft-types.ts'
import { emptyRaftState } from '../../support/empty-raft-state.ts'
import { check } from '../check.ts'
import { FakeDisk } from '../fake-disk.ts'
import { World } from '../world.ts'
import { RaftChecker } from './raft-checker.ts'
import { RaftProgram, type Mutant } from './raft-program.ts'

const STEP_MS = 250
/** How long the leader cannot reach a member before it lists it as down. */
const DOWN_AFTER_MS = 3_000

/**
 * A mesh that runs the log and chooses its own voters. A peer's zone is the first letter of its name, and peers whose
 * names begin with `t` are temporary. As in the real log, only a leader changes the list of live members, and only the
 * peers that it reaches learn of that.
 */
export class ZonedMesh {
  readonly world: World
  readonly checker = new RaftChecker()
  readonly #mutant: Mutant
  readonly #programs = new Map<PeerId, RaftProgram>()
  /** The list of live members that each peer knows. It survives a restart. */
  readonly #known = new Map<PeerId, readonly LivePeer[]>()
  readonly #reachedMs = new Map<PeerId, number>()
  #live: readonly LivePeer[] = []
  #commands = 0

  /** The first peer founds the mesh. */
  constructor(seed: number, names: readonly string[], mutant: Mutant = {}) {
    this.world = new World(seed)
    this.#mutant = mutant
    this.join(...names)
  }

  join(...names: string[]): void {
    for (const peer of names.map(asPeerId)) {
      const disk = new FakeDisk(
        this.#programs.size === 0 ? genesisRaftState([peer], 1_000) : emptyRaftState(),
      )
      this.world.add(peer, around => {
        const program = new RaftProgram(
          { ...around, trace: () => {} },
          {
            disk,
            checker: this.checker,
            options: raftDefaults,
            flushMs: 20,
            autopilot: true,
            mutant: this.#mutant,
          },
        )
        program.setLive(this.#known.get(peer) ?? [])
        this.#programs.set(peer, program)
        return program
      })
    }
  }

  /** Of several peers that believe that they lead, the latest. */
  get leader(): RaftProgram | undefined {
    return this.#running()
      .filter(({ machine }) => machine.ready)
      .sort((a, b) => b.machine.term - a.machine.term)[0]
  }

  get voters(): PeerId[] {
    return this.leader?.machine.voters.toSorted() ?? []
  }

  /** The number of voters in each zone that has any, in ascending order. */
  get votersByZone(): number[] {
    const zones = Map.groupBy(this.voters, zoneOf)
    return [...zones.values()].map(({ length }) => length).sort((a, b) => a - b)
  }

  peersIn(zone: string): PeerId[] {
    return this.world.peers().filter(peer => zoneOf(peer) === zone)
  }

  /** Cuts these peers off from all others. */
  isolate(peers: readonly PeerId[]): void {
    const others = this.world.peers().filter(peer => !peers.includes(peer))
    this.world.network.partition(peers, others)
  }

  /** Meanwhile, every peer that believes that it leads gets writes and reads. */
  run(ms: number): void {
    const { time } = this.world
    for (const endMs = time.nowMs + ms; time.nowMs < endMs;) {
      this.#updateMembers()
      for (const program of this.#running()) {
        if (!program.machine.ready) continue
        program.propose(++this.#commands)
        program.read()
      }
      time.runUntil(time.nowMs + STEP_MS)
      this.#checkTemporaryPeers()
    }
  }

  /** Whether a write that begins from now on is acknowledged within that time. */
  writesWithin(ms: number): boolean {
    const before = this.#commands
    for (let waitedMs = 0; waitedMs < ms; waitedMs += STEP_MS) {
      this.run(STEP_MS)
      for (let command = before + 1; command <= this.#commands; command++)
        if (this.checker.acked.has(command)) return true
    }
    return false
  }

  /** Checks that every running peer gets all acknowledged writes, and agrees on the voters. */
  checkAgreement(): void {
    this.world.time.runUntil(this.world.time.nowMs + 3_000)
    this.checker.nothingLost(this.world.running())
    for (const { machine } of this.#running())
      check(machine.voters.toSorted().join() === this.voters.join(), `${machine.self} knows other voters`)
  }

  #running(): RaftProgram[] {
    return this.world.running().flatMap(peer => this.#programs.get(peer) ?? [])
  }

  #updateMembers(): void {
    const leader = this.leader?.machine.self
    if (leader === undefined) return
    const { network, time } = this.world
    const reached = this.world
      .running()
      .filter(peer => !network.isCut(leader, peer) && !network.isCut(peer, leader))
    for (const peer of reached) this.#reachedMs.set(peer, time.nowMs)
    const up = [...this.#reachedMs].flatMap(([peer, atMs]) =>
      time.nowMs - atMs < DOWN_AFTER_MS ? [peer] : [],
    )
    if (up.join() !== this.#live.map(({ peerId }) => peerId).join())
      this.#live = up.map(peerId => ({
        peerId,
        host: peerId,
        zone: zoneOf(peerId),
        temporary: isTemporary(peerId),
      }))
    for (const peer of reached) {
      if (this.#known.get(peer) === this.#live) continue
      this.#known.set(peer, this.#live)
      this.#programs.get(peer)?.setLive(this.#live)
    }
  }

  #checkTemporaryPeers(): void {
    for (const { machine } of this.#running()) {
      const { self, voters, parent } = machine
      check(!voters.some(isTemporary), `a temporary peer votes: ${voters.join()}`)
      if (parent !== undefined && isTemporary(parent))
        check(isTemporary(self), `${self} gets the log from the temporary peer ${parent}`)
    }
  }
}

function zoneOf(peer: PeerId): string {
  return peer.charAt(0)
}

function isTemporary(peer: PeerId): boolean {
  return zoneOf(peer) === 't'
}
