import { randomBytes } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { listenAddress } from '../../../../src/cli/peer/listen-address.ts'
import { nameFromHost } from '../../../../src/cli/peer/peer-name.ts'
import { INVITATIONS_MAX, type InvitationCommand } from '../../../../src/node/log/invitations.machine.ts'
import { ReplicatedState } from '../../../../src/node/log/replicated-state.machine.ts'
import { decodeInvitation, encodeInvitation } from '../../../../src/net/invitations.ts'
import { ephemeralIdentity } from '../../../../src/net/security/identity.ts'
import { AttemptLimiter } from '../../../../src/base/time/attempt-limiter.ts'

const HOUR_MS = 3_600_000

describe('an invitation code', () => {
  const invitation = {
    meshTag: '00ff10ab',
    inviter: ephemeralIdentity().id,
    secret: randomBytes(16),
    endpoints: [
      { host: '10.0.0.1', port: 4001 },
      { host: 'fd00::1', port: 65_535 },
      { host: 'name.example', port: 1 },
    ],
  }
  const code = encodeInvitation(invitation)

  test('decodes to the invitation, even after line wrapping', () => {
    expect(code).toMatch(/^[A-Za-z0-9]+$/)
    expect(decodeInvitation(code)).toEqual(invitation)
    expect(decodeInvitation(`${code.slice(0, 40)}\r\n ${code.slice(40)}`)).toEqual(invitation)
  })

  test('is rejected if truncated or mistyped anywhere, and the error does not echo it', () => {
    const wrong = [`${code}a`, `'${code}'`, code.repeat(100)]
    for (let at = 0; at < code.length; at++)
      wrong.push(code.slice(0, at), code.slice(0, at) + (code[at] === 'a' ? 'b' : 'a') + code.slice(at + 1))
    for (const text of wrong)
      expect(() => decodeInvitation(text)).toThrow(
        /^the code is mistyped or incomplete: copy the whole line that `shoal invite` printed$/,
      )
  })
})

describe('the replicated state', () => {
  const hash = (number: number): string => number.toString(16).padStart(64, '0')
  const apply = (state: ReplicatedState, timeMs: number, command: InvitationCommand): unknown => {
    const result = state.apply({ part: 'invitations', command }, { index: 1, term: 1, timeMs })
    state.assertInvariants()
    return result.ok || (result.error.details['reason'] ?? result.error.code)
  }
  const invite = (state: ReplicatedState, timeMs: number, number: number): unknown =>
    apply(state, timeMs, { type: 'invite', hash: hash(number), validMs: HOUR_MS })
  const redeem = (state: ReplicatedState, timeMs: number, number: number, joiner: string): unknown =>
    apply(state, timeMs, { type: 'redeem', hash: hash(number), joiner })

  test('gives an invitation to one joiner, across repeated commands and snapshots', () => {
    const state = new ReplicatedState()
    invite(state, 0, 1)
    expect([redeem(state, 1, 2, 'a'), redeem(state, 1, 1, 'a')]).toEqual(['unknown', true])
    invite(state, 2, 1)
    const restored = new ReplicatedState()
    restored.restore(state.snapshot())
    expect([redeem(restored, 3, 1, 'b'), redeem(restored, 3, 1, 'a')]).toEqual(['used', true])
    restored.restore(new ReplicatedState().snapshot())
    expect(redeem(restored, 4, 1, 'a')).toBe('unknown')
  })

  test('expires an invitation after an hour, even for its joiner, and forgets it a day later', () => {
    const state = new ReplicatedState()
    invite(state, 0, 1)
    expect([redeem(state, HOUR_MS - 1, 1, 'a'), redeem(state, HOUR_MS, 1, 'a')]).toEqual([true, 'expired'])
    invite(state, 25 * HOUR_MS, 2)
    expect(redeem(state, 25 * HOUR_MS, 1, 'a')).toBe('unknown')
  })

  test('holds a bounded number of invitations, and evicts only expired ones when full', () => {
    const state = new ReplicatedState()
    const context = { index: 1, term: 1, timeMs: 0 }
    for (let number = 1; number <= INVITATIONS_MAX; number++)
      state.invitations.apply({ type: 'invite', hash: hash(number), validMs: HOUR_MS }, context)
    expect([invite(state, 1, 0), redeem(state, 1, 1, 'a'), invite(state, HOUR_MS, 0)]).toEqual([
      'BUSY',
      true,
      true,
    ])
  })
})

test('failed attempts are limited for each source, in a table of bounded size', () => {
  const limit = new AttemptLimiter({ attemptsMax: 2, windowMs: 100, sourcesMax: 2 })
  const allowed = (nowMs: number, sources: string): boolean[] =>
    sources.split('').map(source => limit.begin(source, nowMs) !== undefined)
  for (let successes = 0; successes < 5; successes++) limit.begin('a', 0)!()
  expect(allowed(0, 'aaab')).toEqual([true, true, false, true])
  expect(allowed(99, 'acdeb')).toEqual([false, true, true, false, true])
  expect(allowed(100, 'a')).toEqual([true])
})

test('a peer is named after its host', () => {
  expect(nameFromHost('Anns-Laptop.local', ['p1'])).toBe('Anns-Laptop')
  expect(nameFromHost('pi', ['pi', 'pi-2'])).toBe('pi-3')
  expect(nameFromHost('', [])).toBe('peer')
})

test('peers of one machine listen on consecutive ports', () => {
  expect(['0.0.0.0', '[::]:5000', '127.0.0.1:0'].map(text => listenAddress(text, 2))).toEqual([
    '0.0.0.0:4003',
    '[::]:5002',
    '127.0.0.1:0',
  ])
  expect(() => listenAddress('4001')).toThrow('such as 0.0.0.0:4001')
})
