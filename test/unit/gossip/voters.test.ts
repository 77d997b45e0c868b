import { describe, expect, test } from 'vitest'
import { asPeerId, below, seededRandom } from '../../../src/base/index.ts'
import type { PeerId } from '../../../src/base/index.ts'
import { votersDefaults } from '../../../src/gossip/config.ts'
import { VotersMachine, votersTarget, votersTargetOf } from '../../../src/gossip/raft/voters.machine.ts'
import type { VotersView } from '../../../src/gossip/raft/voters.machine.ts'

/** A leader `a` whose log takes every change at once, in a mesh that the test changes. */
class Leader {
  readonly machine = new VotersMachine(votersDefaults)
  voters: PeerId[] = ['a'].map(asPeerId)
  hosts = new Map<string, string>()
  matches = new Map<string, number>()
  silent = new Map<string, number>()
  /** Peers that have never answered this leader. */
  mute = new Set<string>()
  zones = new Map<string, string>()
  draining = new Set<string>()
  quarantined = new Set<string>()
  temporary = new Set<string>()
  /** Peers that lost their log, until a change of the voters names them. */
  forgot = new Set<string>()
  live: string[]
  mayChange = true
  lastIndex = 1_000
  nowMs = 0
  slowdown = 1
  history: string[] = []

  constructor(live: string, voters = 'a') {
    this.live = live.split('')
    this.voters = voters.split('').map(asPeerId)
  }

  view(): VotersView {
    const progress = [...new Set([...this.voters, ...this.live])].filter(peer => peer !== 'a')
    return {
      self: asPeerId('a'),
      mayChange: this.mayChange,
      slowdown: this.slowdown,
      voters: this.voters,
      lastIndex: this.lastIndex,
      progress: progress.map(peer => ({
        peer: asPeerId(peer),
        match: this.matches.get(peer) ?? this.lastIndex,
        silentMs: this.silent.get(peer) ?? 0,
        answered: !this.mute.has(peer),
        forgot: this.forgot.has(peer),
      })),
      live: this.live.map(peer => ({
        peerId: asPeerId(peer),
        host: this.hosts.get(peer) ?? `host-${peer}`,
        zone: this.zones.get(peer) ?? '',
        draining: this.draining.has(peer),
        quarantined: this.quarantined.has(peer),
        temporary: this.temporary.has(peer),
      })),
    }
  }

  /** Puts each group of peers into a zone of its own. */
  inZones(...zones: string[]): this {
    for (const zone of zones) for (const peer of zone) this.zones.set(peer, zone)
    return this
  }

  /** The number of voters in each group of peers, in ascending order. */
  votersIn(groups: string[]): number[] {
    return groups
      .map(group => this.voters.filter(voter => group.includes(voter)).length)
      .sort((a, b) => a - b)
  }

  /** Ticks until `ms` have passed; changes happen at once. Returns the voter sets that were proposed. */
  run(ms: number): string[] {
    const from = this.history.length
    for (const end = this.nowMs + ms; this.nowMs < end; this.nowMs += 100) {
      for (const { voters, settles } of this.machine.step(
        { type: 'ticked', view: this.view() },
        this.nowMs,
      )) {
        const changed = [...voters, ...this.voters].filter(
          peer => voters.includes(peer) !== this.voters.includes(peer),
        )
        expect(changed).toHaveLength(settles === undefined ? 1 : 0)
        this.forgot.delete(settles ?? changed[0]!)
        this.voters = voters
        this.history.push(voters.join(''))
      }
      this.machine.assertInvariants()
    }
    return this.history.slice(from)
  }
}

describe('voters', () => {
  test('the target is 1 voter for one or two live peers, 3 for three or four, and 5 for more', () => {
    expect([1, 2, 3, 4, 5, 6, 1_000].map(votersTarget)).toEqual([1, 1, 3, 3, 5, 5, 5])
  })

  test('five healthy peers become voters one at a time, within a few seconds', () => {
    expect(new Leader('abcde').run(1_500)).toEqual(['ab', 'abc', 'abcd', 'abcde'])
  })

  test('two peers keep one voter, because two voters would tolerate no failure either', () => {
    expect(new Leader('ab').run(60_000)).toEqual([])
  })

  test('the voter set grows only when two learners have caught up', () => {
    const leader = new Leader('abc')
    leader.matches.set('c', leader.lastIndex - votersDefaults.trailingMax - 1)
    expect(leader.run(5_000)).toEqual([])
    leader.matches.delete('c')
    expect(leader.run(5_000)).toEqual(['ab', 'abc'])
  })

  test('a peer that has never replied to this leader is not promoted, even if it is listed as live', () => {
    const recovered = new Leader('abc')
    recovered.lastIndex = 17
    for (const lost of ['b', 'c']) {
      recovered.mute.add(lost)
      recovered.matches.set(lost, 0)
    }
    expect(recovered.run(60_000)).toEqual([])
    recovered.mute.clear()
    expect(recovered.run(5_000)).toEqual(['ab', 'abc'])
  })

  test('a learner is promoted only after being continuously healthy for stableMs', () => {
    const leader = new Leader('abc')
    for (let i = 0; i < 10; i++) {
      expect(leader.run(votersDefaults.stableMs - 100)).toEqual([])
      leader.silent.set('b', votersDefaults.silentMs + 1)
      expect(leader.run(100)).toEqual([])
      leader.silent.delete('b')
    }
  })

  test('nothing is proposed while the log does not allow a configuration change', () => {
    const leader = new Leader('abcde')
    leader.mayChange = false
    expect(leader.run(60_000)).toEqual([])
  })

  test('a dead voter is replaced by an available learner after replaceAfterMs', () => {
    const leader = new Leader('abcd', 'abc')
    leader.run(1_000)
    leader.live = ['a', 'b', 'd']
    expect(leader.run(votersDefaults.replaceAfterMs - 100)).toEqual([])
    expect(leader.run(500)).toEqual(['ab', 'abd'])
  })

  test('overload does not delay the replacement of a dead voter', () => {
    const leader = new Leader('abd', 'abc')
    leader.slowdown = 8
    expect(leader.run(votersDefaults.replaceAfterMs / 8 + 500)).toEqual(['ab', 'abd'])
  })

  test('a dead voter of three is never removed when there is no learner to replace it', () => {
    const leader = new Leader('ab', 'abc')
    expect(leader.run(600_000)).toEqual([])
  })

  test('five voters shrink to three after replaceAfterMs when two of them die and there are no learners', () => {
    const leader = new Leader('abc', 'abcde')
    expect(leader.run(votersDefaults.replaceAfterMs)).toEqual([])
    expect(leader.run(600_000)).toEqual(['abce', 'abc'])
    leader.live = 'abcde'.split('')
    expect(leader.run(2_000)).toEqual(['abcd', 'abcde'])
  })

  test('with one learner for two dead voters, three voters remain for the four live peers', () => {
    expect(new Leader('abcf', 'abcde').run(60_000)).toEqual(['abce', 'abc'])
  })

  test('when one of five voters dies, the three that remain are in different zones', () => {
    expect(new Leader('abcd', 'abcde').inZones('ab', 'ce', 'd').run(60_000)).toEqual(['abcd', 'acd'])
  })

  test('a dead voter stays while five are wanted and its replacement is not ready', () => {
    const leader = new Leader('abcdf', 'abcde')
    leader.quarantined.add('f')
    expect(leader.run(60_000)).toEqual([])
  })

  test('a voter that comes back in time is not replaced', () => {
    const leader = new Leader('abcd', 'abc')
    for (let i = 0; i < 5; i++) {
      leader.live = ['a', 'b', 'd']
      expect(leader.run(9_000)).toEqual([])
      leader.live = ['a', 'b', 'c', 'd']
      expect(leader.run(1_000)).toEqual([])
    }
  })

  test('a live voter that stops replying to the leader is replaced', () => {
    const leader = new Leader('abcd', 'abc')
    leader.run(1_000)
    leader.silent.set('c', votersDefaults.replaceAfterMs)
    expect(leader.run(1_000)).toEqual(['ab', 'abd'])
  })

  test('an even voter set left by an earlier leader is completed with one learner', () => {
    expect(new Leader('abc', 'ab').run(1_000)).toEqual(['abc'])
    expect(new Leader('abcde', 'abcd').run(1_000)).toEqual(['abcde'])
  })

  test('the voter set does not grow until a dead voter has been replaced', () => {
    const leader = new Leader('abdef', 'abc')
    expect(leader.run(5_000)).toEqual([])
    expect(leader.run(10_000)[0]).toBe('ab')
    expect(leader.voters).toHaveLength(5)
  })

  test('learners on hosts without a voter are promoted first', () => {
    const leader = new Leader('abcde')
    for (const peer of 'abc') leader.hosts.set(peer, 'one')
    leader.hosts.set('d', 'two')
    leader.hosts.set('e', 'three')
    leader.live = ['a', 'b', 'c', 'd', 'e']
    expect(leader.run(2_000).slice(0, 2)).toEqual(['ad', 'ade'])
  })

  test('three hosts that join one after another, with four peers each, can lose any one host', () => {
    const leader = new Leader('a')
    const hosts = ['abcd', 'efgh', 'ijkl']
    for (const host of hosts) {
      for (const peer of host) leader.hosts.set(peer, host)
      leader.live = [...leader.hosts.keys()]
      leader.run(10_000)
    }
    expect(leader.votersIn(hosts)).toEqual([1, 2, 2])
  })

  test('voters are rebalanced when one of three hosts has a majority', () => {
    const leader = new Leader('abcdef', 'abcde')
    for (const host of ['abc', 'df', 'e']) for (const peer of host) leader.hosts.set(peer, host)
    expect(leader.run(60_000)).toEqual(['abcdef', 'acdef'])
  })

  test('the timer for replacing a dead voter restarts after a leader change', () => {
    const leader = new Leader('abcd', 'abc')
    leader.live = ['a', 'b', 'd']
    leader.run(9_900)
    leader.machine.step({ type: 'leadership-lost' }, leader.nowMs)
    expect(leader.run(9_900)).toEqual([])
    expect(leader.run(1_000)).toEqual(['ab', 'abd'])
  })

  test('a draining voter is replaced first, and only then removed', () => {
    const leader = new Leader('abcd', 'abc')
    leader.draining.add('c')
    expect(leader.run(5_000)).toEqual(['abcd', 'abd'])
    expect(leader.run(60_000)).toEqual([])
  })

  test('a draining leader is replaced, but never removes itself', () => {
    const leader = new Leader('abcd', 'abc')
    leader.draining.add('a')
    expect(leader.run(60_000)).toEqual(['abcd'])
  })

  test('a draining voter without a replacement is removed when the remaining peers need fewer voters', () => {
    const leader = new Leader('abc', 'abc')
    leader.draining.add('c')
    expect(leader.run(60_000)).toEqual(['ab'])
  })

  test('a draining voter stays while the others could not commit without it', () => {
    const leader = new Leader('abc', 'abc')
    leader.draining.add('c')
    leader.live = ['a', 'c']
    expect(leader.run(60_000)).toEqual([])
  })

  test('draining and quarantined learners are not promoted', () => {
    const leader = new Leader('abcde', 'abc')
    leader.draining.add('d')
    leader.quarantined.add('e')
    leader.live = ['a', 'b', 'd', 'e']
    expect(leader.run(60_000)).toEqual([])
  })

  test('a voter that lost its log is removed when it has caught up, and promoted again', () => {
    const leader = new Leader('abc', 'abc')
    leader.forgot.add('c')
    leader.matches.set('c', 0)
    expect(leader.run(20_000)).toEqual([])
    leader.matches.delete('c')
    expect(leader.run(5_000)).toEqual(['ab', 'abc'])
  })

  test('a voter that lost its log is not removed while the rest has no majority', () => {
    const leader = new Leader('abc', 'abc')
    leader.forgot.add('c')
    leader.live = ['a', 'c']
    expect(leader.run(60_000)).toEqual([])
  })

  test('a learner that lost its log is promoted only when the other voters can commit the change', () => {
    const leader = new Leader('abc')
    leader.forgot.add('b')
    expect(leader.run(10_000)).toEqual(['ac', 'acb'])
    const alone = new Leader('abc')
    alone.forgot.add('b').add('c')
    expect(alone.run(60_000)).toEqual(['a', 'a', 'ab', 'abc'])
  })

  test('the lost-log mark of a learner is cleared once it has caught up, even if no voter is needed', () => {
    const leader = new Leader('abcd', 'abc')
    leader.forgot.add('d')
    leader.matches.set('d', 0)
    expect(leader.run(5_000)).toEqual([])
    leader.matches.delete('d')
    expect(leader.run(5_000)).toEqual(['abc'])
    expect(leader.forgot.size).toBe(0)
  })

  test('promotion prefers a zone without a voter to a host without one', () => {
    const leader = new Leader('abcde')
    for (const peer of 'abc') leader.zones.set(peer, 'west')
    for (const peer of 'de') leader.zones.set(peer, 'east')
    leader.live = ['a', 'b', 'c', 'd']
    expect(leader.run(5_000)[0]).toBe('ad')
  })

  test('a learner in a zone without a voter replaces a voter in a zone with several', () => {
    const leader = new Leader('abcd', 'abc')
    for (const peer of 'abc') leader.zones.set(peer, 'west')
    leader.zones.set('d', 'east')
    const steps = leader.run(10_000)
    expect(steps[0]).toBe('abcd')
    expect(leader.voters).toHaveLength(3)
    expect(leader.voters).toContain('d')
    expect(leader.voters).toContain('a')
    expect(leader.run(60_000)).toEqual([])
  })

  test.for([
    { zones: ['abc', 'def', 'ghi'], counts: [1, 2, 2] },
    { zones: ['abcde', 'fg', 'h'], counts: [1, 2, 2] },
    { zones: ['abcd', 'efg', 'h', 'i'], counts: [1, 1, 1, 2] },
    { zones: ['abc', 'de', 'f', 'g', 'h', 'i'], counts: [0, 1, 1, 1, 1, 1] },
    { zones: ['abcde', 'fghi'], counts: [2, 3] },
  ])('the zones $zones get $counts voters, in whatever order their peers join', ({ zones, counts }) => {
    for (let seed = 1; seed <= 10; seed++) {
      const random = seededRandom(seed)
      const leader = new Leader('a').inZones(...zones)
      const waiting = zones.join('').slice(1).split('')
      while (waiting.length > 0) {
        leader.live.push(...waiting.splice(below(random, waiting.length), 1))
        leader.run(below(random, 1_500))
      }
      leader.run(2_000)
      expect(leader.votersIn(zones)).toEqual(counts)
      expect(leader.run(2_000)).toEqual([])
    }
  })

  test("a majority in the leader's zone is broken up without removing the leader", () => {
    const leader = new Leader('abcdef', 'abcde').inZones('abc', 'df', 'e')
    expect(leader.run(60_000)).toEqual(['abcdef', 'acdef'])
  })

  test('an even spread over zones comes before the number of hosts', () => {
    const leader = new Leader('abcdef', 'abcde').inZones('abc', 'df', 'e')
    for (const peer of 'df') leader.hosts.set(peer, 'one')
    expect(leader.run(60_000)).toEqual(['abcdef', 'acdef'])
  })

  test('a majority on one host is broken up by a learner of the larger of two zones', () => {
    const leader = new Leader('abcdefgh', 'abcde').inZones('abch', 'defg')
    for (const host of ['abc', 'defg']) for (const peer of host) leader.hosts.set(peer, host)
    expect(leader.machine.nominees(leader.view())).toContain('h')
    expect(leader.run(60_000)).toEqual(['abcdeh', 'acdeh'])
  })

  test('temporary peers are neither counted, nominated nor promoted, even in zones of their own', () => {
    const leader = new Leader('abcxyz', 'abc').inZones('abc', 'x', 'y', 'z')
    leader.temporary = new Set('xyz')
    expect(votersTargetOf(leader.view().live)).toBe(3)
    expect(leader.run(60_000)).toEqual([])
    leader.live = 'abxyz'.split('')
    expect(leader.run(60_000)).toEqual([])
    expect(leader.machine.nominees(leader.view())).toEqual([])
  })

  test('the lost-log mark of a temporary peer is cleared too', () => {
    const leader = new Leader('abcx', 'abc')
    leader.temporary.add('x')
    leader.forgot.add('x')
    expect(leader.run(5_000)).toEqual(['abc'])
    expect(leader.forgot.size).toBe(0)
  })

  test('a voter that returns as a temporary peer gives up its vote', () => {
    const leader = new Leader('abcd', 'abc')
    leader.temporary.add('c')
    expect(leader.run(5_000)).toEqual(['abcd', 'abd'])
  })
})
