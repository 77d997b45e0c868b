import { afterEach, expect, test, vi } from 'vitest'
import type { VersionStatus } from '../../../../src/node/messages/log-messages.ts'
import { awaitTemporarySupport } from '../../../../src/node/peer/joining/temporary-support.ts'

afterEach(() => void vi.useRealTimers())

/** A leader that gives this answer until it raises the version. */
async function refusalOf(lagging: Partial<VersionStatus>, raisedAfterMs: number): Promise<unknown> {
  vi.useFakeTimers()
  const raisedMs = Date.now() + raisedAfterMs
  const ask = (): Promise<VersionStatus> =>
    Promise.resolve({ version: Date.now() < raisedMs ? 6 : 7, outdated: [], silent: [], ...lagging })
  const refusal = awaitTemporarySupport(ask, {})
  await vi.advanceTimersByTimeAsync(200_000)
  return await refusal
}

test.each([
  ['has not finished its first check', {}, 2_500],
  ['names a peer that has been upgraded since', { outdated: ['p3'] }, 4_000],
  ['waits for a peer that is down', { silent: ['p3'] }, 135_000],
])('a temporary peer waits for a leader that %s', async (_claim, lagging, raisedAfterMs) => {
  expect(await refusalOf(lagging, raisedAfterMs)).toBeUndefined()
})

test.each([
  ['is outdated itself', {}, 10_000, '`shoal report`'],
  ['has an outdated peer', { outdated: ['p2'], silent: ['p3'] }, 10_000, 'upgrade p2,'],
  ['never hears from a peer', { silent: ['p3'] }, Infinity, 'upgrade p3,'],
])('a temporary peer gives up if the leader %s', async (_claim, lagging, raisedAfterMs, text) => {
  expect(await refusalOf(lagging, raisedAfterMs)).toMatchObject({
    code: 'TOO_OLD',
    details: { version: 6, needed: 7 },
    message: expect.stringContaining(text),
  })
})
