import { describe, expect, it } from 'vitest'
import { asPeerId, pack, unpack } from '../../../src/base/index.ts'
import type { ApplyContext } from '../../../src/base/index.ts'
import { Members } from '../../../src/gossip/membership/members.machine.ts'
import { memberCommand } from '../../../src/gossip/messages.ts'
import type { MemberCommand } from '../../../src/gossip/messages.ts'

const at = (index: number): ApplyContext => ({ index, term: 1, timeMs: index * 1_000 })
const join = (name: string, directoryId = `${name}-directory`): MemberCommand => ({
  type: 'peer-join',
  peerId: asPeerId(name),
  name,
  addresses: [`/memory/${name}`],
  labels: { host: `host-${name}`, zone: '' },
  directoryId,
})
const to = (type: 'peer-up' | 'peer-down' | 'peer-leave' | 'peer-remove', name: string): MemberCommand => ({
  type,
  peerId: asPeerId(name),
})

describe('members in the log', () => {
  it('a peer joins, goes down, comes up, leaves, comes back, is removed', () => {
    const members = new Members()
    const states = [
      join('a'),
      to('peer-down', 'a'),
      to('peer-up', 'a'),
      to('peer-leave', 'a'),
      join('a'),
    ].map((command, index) => {
      expect(members.apply(command, at(index + 1)).ok).toBe(true)
      members.assertInvariants()
      return members.member(asPeerId('a'))!.state
    })
    expect(states).toEqual(['up', 'down', 'up', 'left', 'up'])
    expect(members.member(asPeerId('a'))).toMatchObject({ sinceMs: 5_000, joinedIndex: 1 })
    members.apply(to('peer-remove', 'a'), at(6))
    expect(members.members()).toEqual([])
  })

  it('a known peer with another data directory is refused with PEER_AMNESIA and changes nothing', () => {
    const members = new Members()
    members.apply(join('a'), at(1))
    members.apply(to('peer-down', 'a'), at(2))
    const before = members.snapshot()
    const result = members.apply(join('a', 'a-new-directory'), at(3))
    expect(result).toMatchObject({ ok: false, error: { code: 'PEER_AMNESIA', details: { peer: 'a' } } })
    expect(members.snapshot()).toEqual(before)
  })

  it('a retried join is idempotent and does not fail with PEER_AMNESIA', () => {
    const members = new Members()
    members.apply(join('a'), at(1))
    expect(members.apply(join('a'), at(2))).toMatchObject({
      ok: true,
      member: { joinedIndex: 1, state: 'up' },
    })
    expect(members.members().length).toBe(1)
  })

  it('after removal the same id may join with a new directory', () => {
    const members = new Members()
    members.apply(join('a'), at(1))
    members.apply(to('peer-remove', 'a'), at(2))
    expect(members.apply(join('a', 'another'), at(3)).ok).toBe(true)
  })

  it('state changes of an unknown peer are rejected, and its removal is a no-op', () => {
    const members = new Members()
    for (const type of ['peer-up', 'peer-down', 'peer-leave'] as const) {
      expect(members.apply(to(type, 'x'), at(1))).toMatchObject({
        ok: false,
        error: { code: 'NOT_ADMITTED' },
      })
    }
    expect(members.apply(to('peer-remove', 'x'), at(2))).toEqual({ ok: true, changed: false })
    expect(members.members()).toEqual([])
  })

  it('a command repeated reports that nothing changed', () => {
    const members = new Members()
    members.apply(join('a'), at(1))
    members.apply(to('peer-down', 'a'), at(2))
    expect(members.apply(to('peer-down', 'a'), at(3))).toMatchObject({
      ok: true,
      changed: false,
      member: { sinceMs: 2_000 },
    })
  })

  it('a serialized snapshot restores the same state', () => {
    const members = new Members()
    members.apply(join('a'), at(1))
    members.apply(join('b'), at(2))
    members.apply(to('peer-down', 'b'), at(3))
    const copy = new Members()
    copy.restore(unpack(pack(members.snapshot())))
    copy.assertInvariants()
    expect(copy.snapshot()).toEqual(members.snapshot())
    const next = join('c')
    expect(copy.apply(next, at(4))).toEqual(members.apply(next, at(4)))
    expect(() => new Members().restore({ version: 3, members: [] })).toThrow(/version/)
  })

  it('a malformed command does not pass its schema', () => {
    expect(memberCommand.safeParse(join('a')).success).toBe(true)
    for (const bad of [
      {},
      { type: 'peer-up' },
      { ...join('a'), directoryId: '' },
      { type: 'peer-up', peerId: 'x'.repeat(200) },
    ]) {
      expect(memberCommand.safeParse(bad).success).toBe(false)
    }
  })

  it('a peer that was drained permanently stays out after a restart, until the drain is cancelled', () => {
    const members = new Members()
    const drain = { type: 'peer-drain', peerId: asPeerId('a') } as const
    for (const command of [join('a'), { ...drain, forGood: true }, to('peer-leave', 'a')])
      expect(members.apply(command, at(1)).ok).toBe(true)
    for (const command of [join('a'), to('peer-up', 'a')])
      expect(members.apply(command, at(2))).toMatchObject({ ok: false, error: { code: 'NOT_ADMITTED' } })
    expect(members.member(asPeerId('a'))).toMatchObject({ state: 'left', forGood: true })
    expect(members.apply({ ...drain, cancel: true }, at(3)).ok).toBe(true)
    expect(members.apply(join('a'), at(4))).toMatchObject({
      ok: true,
      member: { state: 'up', draining: false },
    })
  })

  it('a drain can be cancelled, survives a crash, and ends when the peer leaves and rejoins', () => {
    const members = new Members()
    const drain = (cancel?: boolean): MemberCommand => ({
      type: 'peer-drain',
      peerId: asPeerId('a'),
      ...(cancel === undefined ? {} : { cancel }),
    })
    const draining = (...commands: MemberCommand[]): boolean => {
      for (const command of commands) expect(members.apply(command, at(1)).ok).toBe(true)
      return members.member(asPeerId('a'))!.draining
    }
    expect(draining(join('a'))).toBe(false)
    expect(draining(drain())).toBe(true)
    expect(members.apply(drain(), at(2))).toMatchObject({ ok: true, changed: false })
    expect(draining(drain(true))).toBe(false)
    expect(draining(drain(), to('peer-down', 'a'), join('a'))).toBe(true)
    expect(draining(to('peer-down', 'a'), to('peer-up', 'a'))).toBe(true)
    expect(draining(to('peer-leave', 'a'))).toBe(true)
    expect(draining(join('a'))).toBe(false)
    expect(members.apply({ ...drain(), peerId: asPeerId('x') }, at(3))).toMatchObject({
      ok: false,
      error: { code: 'NOT_ADMITTED' },
    })
  })

  it('a weight is set by a join or peer-weigh, and is preserved by a join without a weight', () => {
    const members = new Members()
    const weight = (): number => members.member(asPeerId('a'))!.weight
    members.apply(join('a'), at(1))
    expect(weight()).toBe(1)
    members.apply({ type: 'peer-weigh', peerId: asPeerId('a'), weight: 2.5 }, at(2))
    expect(weight()).toBe(2.5)
    members.apply(join('a'), at(3))
    expect(weight()).toBe(2.5)
    const named = { ...join('a'), weight: 4 } as MemberCommand
    members.apply(named, at(4))
    expect(weight()).toBe(4)
    const copy = new Members()
    copy.restore(unpack(pack(members.snapshot())))
    expect(copy.snapshot()).toEqual(members.snapshot())
    for (const bad of [-1, 1_001, Number.NaN, Infinity]) {
      expect(memberCommand.safeParse({ type: 'peer-weigh', peerId: 'a', weight: bad }).success).toBe(false)
    }
  })
})

describe('temporary members', () => {
  const a = asPeerId('a')
  const temporary = (name: string): MemberCommand => ({ ...join(name), temporary: true })

  it('have weight 0, which cannot be changed, and only their records have the field', () => {
    const members = new Members()
    members.apply({ ...temporary('a'), weight: 3 }, at(1))
    members.apply(join('b'), at(2))
    expect(members.apply({ type: 'peer-weigh', peerId: a, weight: 1 }, at(3))).toMatchObject({
      ok: false,
      error: { code: 'CONFIG_INVALID', message: expect.stringContaining('--no-temporary') },
    })
    const copy = new Members()
    copy.restore(unpack(pack(members.snapshot())))
    expect(copy.member(a)).toMatchObject({ weight: 0, temporary: true })
    expect(copy.member(asPeerId('b'))).not.toHaveProperty('temporary')
  })

  it('a member that holds data becomes temporary only once that has moved, and gets the default weight back', () => {
    let holdsData = true
    const members = new Members(() => holdsData)
    members.apply({ ...join('a'), weight: 4 }, at(1))
    const before = members.snapshot()
    expect(members.apply(temporary('a'), at(2))).toMatchObject({
      ok: false,
      error: { message: expect.stringContaining('shoal drain a') },
    })
    expect(members.snapshot()).toEqual(before)
    members.apply(to('peer-leave', 'a'), at(3))
    expect(members.apply(temporary('a'), at(4))).toMatchObject({
      error: { message: expect.stringContaining('Add a permanent peer') },
    })
    holdsData = false
    expect(members.apply(temporary('a'), at(4))).toMatchObject({
      member: { state: 'up', weight: 0, temporary: true },
    })
    members.apply(join('a'), at(5))
    expect(members.member(a)).toMatchObject({ weight: 1 })
    expect(members.member(a)).not.toHaveProperty('temporary')
  })
})
