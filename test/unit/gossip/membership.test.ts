import { describe, expect, it } from 'vitest'
import { asPeerId, seededRandom } from '../../../src/base/index.ts'
import type { PeerId } from '../../../src/base/index.ts'
import { membershipDefaults } from '../../../src/gossip/config.ts'
import { INTRODUCED } from '../../../src/gossip/membership/member-table.ts'
import { Membership } from '../../../src/gossip/membership/membership.machine.ts'
import { MemberChecker } from '../../sim/membership/member-checker.ts'
import { MemberProgram } from '../../sim/membership/member-program.ts'
import { World } from '../../sim/world.ts'
import { runs } from '../../support/seeds.ts'

interface Change {
  atMs: number
  at: PeerId
  change: string
  of: PeerId
}

/** A running mesh of real membership machines on a fake network; every step is checked. */
class Mesh {
  readonly world: World
  readonly checker = new MemberChecker()
  readonly changes: Change[] = []
  readonly peers: PeerId[]
  readonly #programs = new Map<PeerId, MemberProgram>()

  constructor(count: number, seed = 1) {
    this.world = new World(seed)
    const first = asPeerId('p0')
    this.peers = Array.from({ length: count }, (_, index) =>
      this.world.add(`p${index}`, around => {
        const onChange = (change: string, member: { peerId: PeerId }): void => {
          this.changes.push({ atMs: this.world.time.nowMs, at: around.self, change, of: member.peerId })
        }
        const program = new MemberProgram(around, { join: [first], checker: this.checker, onChange })
        this.#programs.set(around.self, program)
        return program
      }),
    )
    expect(this.world.time.runUntilTrue(() => this.checker.agreed(this.peers), 10_000)).toBe(true)
    this.changes.length = 0
  }

  program(peer: PeerId): MemberProgram {
    return this.#programs.get(peer)!
  }

  stateAt(at: PeerId, of: PeerId): string | undefined {
    return this.checker.machine(at).member(of)?.state
  }

  /** Runs until every other running peer sees `of` in `state`. Returns the elapsed time. */
  untilAll(state: string, of: PeerId, timeoutMs: number): number {
    const startMs = this.world.time.nowMs
    const others = this.world.running().filter(peer => peer !== of)
    const reached = this.world.time.runUntilTrue(
      () => others.every(at => this.stateAt(at, of) === state),
      timeoutMs,
    )
    expect(reached, `everybody sees ${of} ${state} within ${timeoutMs} ms`).toBe(true)
    return this.world.time.nowMs - startMs
  }

  run(ms: number): void {
    this.world.time.runUntil(this.world.time.nowMs + ms)
  }

  changesTo(change: string): Change[] {
    return this.changes.filter(each => each.change === change)
  }
}

describe('membership', () => {
  it('a killed peer is suspected, and all peers declare it dead within 12 s', () => {
    for (const [count, seed] of [
      [2, 1],
      [3, 2],
      [5, 3],
      [7, 4],
    ] as const) {
      const mesh = new Mesh(count, seed)
      const victim = mesh.peers[1]!
      mesh.world.crash(victim)
      mesh.untilAll('dead', victim, 12_000)
      for (const at of mesh.world.running()) {
        const heard = mesh.changes
          .filter(each => each.at === at && each.of === victim)
          .map(each => each.change)
        expect(heard.at(-1)).toBe('dead')
      }
      expect(mesh.changesTo('suspect').length).toBeGreaterThan(0)
    }
  })

  it('a peer whose address changed does not suspect others while it reconnects', () => {
    const mesh = new Mesh(5)
    const [moved, ...others] = mesh.peers
    mesh.world.network.partition([moved!], others)
    mesh.program(moved!).step({ type: 'addresses-changed', addresses: ['/memory/elsewhere'] })
    mesh.run(4_000)
    expect(mesh.changes.filter(({ at }) => at === moved)).toEqual([])
    mesh.run(30_000)
    expect(mesh.changesTo('suspect').some(({ at }) => at === moved)).toBe(true)
  })

  it('no peer is suspected in a mesh without faults', () => {
    const mesh = new Mesh(7)
    mesh.checker.calm = true
    mesh.run(120_000)
    expect(mesh.changes).toEqual([])
  })

  it('indirect probes prevent suspicion when the link between two peers is cut', () => {
    const mesh = new Mesh(5)
    mesh.world.network.cutBoth(mesh.peers[1]!, mesh.peers[2]!)
    mesh.run(60_000)
    expect(mesh.changes).toEqual([])
  })

  it('a link that is cut in one direction causes no suspicion', () => {
    const mesh = new Mesh(5)
    mesh.world.network.cut(mesh.peers[1]!, mesh.peers[2]!)
    mesh.run(60_000)
    expect(mesh.changes).toEqual([])
  })

  it('a suspect that is alive refutes with a higher incarnation and never dies', () => {
    const mesh = new Mesh(5)
    const accused = mesh.peers[3]!
    const updates = [
      { peerId: accused, incarnation: 0, state: 'suspect' as const, accusers: [mesh.peers[1]!] },
    ]
    mesh.program(mesh.peers[1]!).step({ type: 'updates-published', updates })
    expect(mesh.stateAt(mesh.peers[1]!, accused)).toBe('suspect')
    mesh.untilAll('alive', accused, 2_000)
    mesh.run(30_000)
    expect(mesh.changesTo('dead')).toEqual([])
    expect(mesh.checker.machine(accused).member(accused)!.incarnation).toBeGreaterThan(0)
  })

  it('independent accusers shorten the suspicion: a lone accuser waits three times as long', () => {
    const killed = new Mesh(7)
    const victim = killed.peers[2]!
    killed.world.crash(victim)
    const togetherMs = killed.untilAll('dead', victim, 20_000)
    expect(togetherMs).toBeLessThan(8_000)

    // An isolated peer is the only accuser, so it waits the maximum timeout before declaring a peer dead.
    const cut = new Mesh(7)
    const lonely = cut.peers[2]!
    const others = cut.peers.filter(peer => peer !== lonely)
    cut.world.network.partition([lonely], others)
    const startMs = cut.world.time.nowMs
    cut.world.time.runUntilTrue(() => others.some(other => cut.stateAt(lonely, other) === 'dead'), 30_000)
    expect(cut.world.time.nowMs - startMs).toBeGreaterThan(12_000)
  })

  it('the leader learns the accusers of a dead peer, and may then propose PeerDown', () => {
    const mesh = new Mesh(5)
    const [leader, victim] = [mesh.peers[0]!, mesh.peers[4]!]
    mesh.world.crash(victim)
    expect(mesh.checker.machine(leader).mayProposeDown(victim)).toBe(false)
    mesh.untilAll('dead', victim, 12_000)
    mesh.run(3_000)
    expect(mesh.checker.machine(leader).accusersOf(victim)).toContain(leader)
    expect(mesh.checker.machine(leader).accusersOf(victim).length).toBeGreaterThanOrEqual(3)
    expect(mesh.checker.machine(leader).mayProposeDown(victim)).toBe(true)
  })

  it('a peer reported dead without accusers gains enough of them for the leader to propose PeerDown', () => {
    const mesh = new Mesh(5)
    const [leader, , , , victim] = mesh.peers as [PeerId, PeerId, PeerId, PeerId, PeerId]
    mesh.world.destroy(victim)
    const { incarnation } = mesh.checker.machine(leader).member(victim)!
    const news = { peerId: victim, incarnation, state: 'dead' as const, accusers: [] }
    for (const peer of mesh.world.running())
      mesh.program(peer).step({ type: 'updates-published', updates: [news] })
    const mayPropose = (): boolean => {
      mesh.program(leader).step({ type: 'probe-requested', peer: victim })
      return mesh.checker.machine(leader).mayProposeDown(victim)
    }
    expect(mesh.world.time.runUntilTrue(mayPropose, 60_000, 500)).toBe(true)
  })

  it('an isolated leader may not propose PeerDown as the only accuser', () => {
    const mesh = new Mesh(5)
    const leader = mesh.peers[0]!
    const machine = mesh.checker.machine(leader)
    mesh.world.network.partition([leader], mesh.peers.slice(1))
    const dead = (): PeerId | undefined => mesh.peers.find(peer => mesh.stateAt(leader, peer) === 'dead')
    expect(mesh.world.time.runUntilTrue(() => dead() !== undefined, 60_000)).toBe(true)
    expect(machine.accusersOf(dead()!)).toEqual([leader])
    expect(machine.mayProposeDown(dead()!)).toBe(false)
  })

  it('a peer that leaves is never reported as suspect or dead', () => {
    const mesh = new Mesh(5)
    const leaver = mesh.peers[2]!
    mesh.program(leaver).step({ type: 'leave-requested' })
    mesh.untilAll('left', leaver, 2_000)
    mesh.world.crash(leaver)
    mesh.run(30_000)
    expect(mesh.changesTo('dead')).toEqual([])
    expect(mesh.changesTo('suspect')).toEqual([])
  })

  it('a peer that announces its stop is not suspected, and its restarts cause no quarantine', () => {
    const mesh = new Mesh(5)
    const stopping = mesh.peers[2]!
    const others = mesh.peers.filter(peer => peer !== stopping)
    for (let round = 0; round < 5; round++) {
      mesh.program(stopping).step({ type: 'stop-requested' })
      mesh.untilAll('dead', stopping, 2_000)
      mesh.world.crash(stopping)
      const seen = others.map(peer => mesh.checker.machine(peer))
      expect(seen.map(machine => machine.member(stopping)?.stopped)).toEqual([true, true, true, true])
      // The log need not hear of a short restart.
      expect(seen.some(machine => machine.mayProposeDown(stopping))).toBe(false)
      mesh.run(3_000)
      mesh.world.start(stopping)
      mesh.untilAll('alive', stopping, 3_000)
    }
    expect(mesh.changesTo('suspect')).toEqual([])
    expect(mesh.changesTo('quarantined')).toEqual([])
    mesh.program(stopping).step({ type: 'stop-requested' })
    mesh.run(12_000)
    expect(others.every(peer => mesh.checker.machine(peer).mayProposeDown(stopping))).toBe(true)
  })

  it('a peer that restarts at incarnation 0 raises its incarnation to refute its death', () => {
    const mesh = new Mesh(5)
    const victim = mesh.peers[3]!
    mesh.world.crash(victim)
    mesh.untilAll('dead', victim, 12_000)
    mesh.world.start(victim)
    mesh.untilAll('alive', victim, 3_000)
    expect(mesh.checker.machine(victim).member(victim)!.incarnation).toBeGreaterThan(0)
    expect(mesh.checker.agreed(mesh.peers)).toBe(true)
  })

  it('a peer that left can rejoin', () => {
    const mesh = new Mesh(3)
    const leaver = mesh.peers[2]!
    mesh.program(leaver).step({ type: 'leave-requested' })
    mesh.untilAll('left', leaver, 2_000)
    mesh.world.crash(leaver)
    mesh.run(5_000)
    mesh.world.start(leaver)
    mesh.untilAll('alive', leaver, 3_000)
  })

  it('the two sides of a partition declare each other dead, and merge again when it heals', () => {
    const mesh = new Mesh(6)
    const left = mesh.peers.slice(0, 2)
    const right = mesh.peers.slice(2)
    mesh.world.network.partition(left, right)
    const buried = (): boolean =>
      left.every(a => right.every(b => mesh.stateAt(a, b) === 'dead' && mesh.stateAt(b, a) === 'dead'))
    expect(mesh.world.time.runUntilTrue(buried, 60_000)).toBe(true)
    mesh.world.network.healPartitions()
    expect(mesh.world.time.runUntilTrue(() => mesh.checker.agreed(mesh.peers), 20_000)).toBe(true)
    mesh.changes.length = 0
    mesh.run(60_000)
    expect(mesh.changesTo('dead')).toEqual([])
  })

  it('a peer paused for 10 s suspects no other peer when it resumes, and is back within seconds', () => {
    const mesh = new Mesh(5)
    const sleeper = mesh.peers[1]!
    mesh.world.pause(sleeper)
    mesh.run(10_000)
    mesh.changes.length = 0
    mesh.world.resume(sleeper)
    mesh.run(8_000)
    const accusations = mesh.changes.filter(each => each.change === 'suspect' && each.of !== sleeper)
    expect(accusations).toEqual([])
    expect(mesh.checker.agreed(mesh.peers)).toBe(true)
  })

  it('load per peer is constant: about one probe a second, however many members', () => {
    const perPeer = (count: number): number => {
      const mesh = new Mesh(count, 5)
      mesh.run(20_000)
      const before = mesh.world.network.delivered
      mesh.run(30_000)
      return (mesh.world.network.delivered - before) / count / 30
    }
    const few = perPeer(5)
    const many = perPeer(runs(25, 60))
    expect(few).toBeGreaterThan(1.5)
    expect(many).toBeLessThan(few * 1.5)
  })

  it('gossip about a member known only from the log carries its info, so other peers learn of it', () => {
    const machine = (name: string): Membership => {
      const info = { name, addresses: [], labels: { host: '', zone: '' } }
      const init = { self: asPeerId(name), info, incarnation: 1, nowMs: 0 }
      return new Membership(init, membershipDefaults, seededRandom(1))
    }
    const lost = asPeerId('lost')
    const leader = machine('leader')
    const other = machine('other')
    const info = { name: 'lost', addresses: ['/memory/lost'], labels: { host: '', zone: '' } }
    const introduced = { peerId: lost, incarnation: INTRODUCED, state: 'alive' as const, accusers: [], info }
    leader.step({ type: 'updates-published', updates: [introduced] }, 0)
    leader.step({ type: 'probe-requested', peer: lost }, 0)
    for (let nowMs = 100; leader.member(lost)!.state !== 'dead'; nowMs += 100) {
      expect(nowMs).toBeLessThan(60_000)
      for (const effect of leader.step({ type: 'tick' }, nowMs)) {
        // Pings are dropped; only published updates are delivered.
        if (effect.type === 'publish')
          other.step({ type: 'updates-published', updates: effect.updates }, nowMs)
      }
    }
    expect(other.member(lost)).toMatchObject({ name: 'lost' })
    expect(other.accusersOf(lost)).toContain(asPeerId('leader'))
  })
})

it('a thousand dead temporary members are not sought, and are forgotten after an hour', () => {
  const infoOf = (name: string) => ({ name, addresses: [], labels: { host: name, zone: '' } })
  const init = { self: asPeerId('self'), info: infoOf('self'), incarnation: 1, nowMs: 0 }
  const machine = new Membership(init, membershipDefaults, seededRandom(1))
  const updates = ['permanent', ...Array.from({ length: 1_000 }, (_, at) => `t${at}`)].map(name => ({
    peerId: asPeerId(name),
    incarnation: 1,
    state: 'dead' as const,
    accusers: [],
    info: { ...infoOf(name), temporary: name !== 'permanent' },
  }))
  machine.step({ type: 'updates-published', updates }, 0)
  const contacted = new Set<string>()
  for (let nowMs = 60_000; nowMs < 3_600_000; nowMs += 60_000)
    for (const effect of machine.step({ type: 'tick' }, nowMs))
      if (effect.type === 'send') contacted.add(effect.to)
  expect([...contacted]).toEqual(['permanent'])
  expect(machine.members()).toHaveLength(1_002)
  machine.step({ type: 'tick' }, 3_600_000)
  expect(machine.members().map(({ name }) => name)).toEqual(['self', 'permanent'])
})
