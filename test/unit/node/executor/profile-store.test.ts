import { afterEach, expect, test, vi } from 'vitest'
import { unpack } from '../../../../src/base/index.ts'
import { PROFILES } from '../../../../src/node/config.ts'
import { ProfileStore } from '../../../../src/node/executor/profile-store.ts'
import { workerProfiles } from '../../../../src/node/messages/profile-messages.ts'

afterEach(() => void vi.useRealTimers())

/** Adds a worker that answers the stop request with a profile of `sizeBytes`, or exits. */
function start(store: ProfileStore, session: string, worker: string, sizeBytes: number | 'exits'): void {
  const { promise, resolve } = Promise.withResolvers<Uint8Array | undefined>()
  const stop = (): void => resolve(sizeBytes === 'exits' ? undefined : new Uint8Array(sizeBytes))
  store.add(session, worker, stop, promise)
}

async function fetched(store: ProfileStore, session: string): Promise<{ workers: string[]; lost: number }> {
  const { bytes, lost } = await store.fetch(session)
  return { workers: workerProfiles.parse(unpack(bytes)).map(({ worker }) => worker), lost }
}

test('a program gets its own profiles, also when it repeats the request', async () => {
  const store = new ProfileStore()
  start(store, 'a', 'first', 1)
  start(store, 'b', 'second', 1)
  start(store, 'a', 'third', 'exits')
  expect(await fetched(store, 'a')).toEqual({ workers: ['first'], lost: 1 })
  expect(await fetched(store, 'a')).toEqual({ workers: ['first'], lost: 1 })
  expect(await fetched(store, 'b')).toEqual({ workers: ['second'], lost: 0 })
})

test('an unresponsive worker loses only its own profile', async () => {
  vi.useFakeTimers()
  const store = new ProfileStore()
  store.add('a', 'hung', () => {}, new Promise(() => {}))
  start(store, 'a', 'fine', 1)
  const answer = fetched(store, 'a')
  await vi.advanceTimersByTimeAsync(10 * PROFILES.stopTimeoutMs)
  expect(await answer).toEqual({ workers: ['fine'], lost: 1 })
})

test('a full store drops profiles until those of a dead program have expired', async () => {
  vi.useFakeTimers()
  const store = new ProfileStore()
  store.add('dead', 'large', () => {}, Promise.resolve(new Uint8Array(PROFILES.peerBytesMax)))
  start(store, 'a', 'early', 1)
  expect(await fetched(store, 'a')).toEqual({ workers: [], lost: 1 })
  await vi.advanceTimersByTimeAsync(PROFILES.retentionMs)
  start(store, 'b', 'late', 1)
  expect(await fetched(store, 'b')).toEqual({ workers: ['late'], lost: 0 })
  expect(await fetched(store, 'dead')).toEqual({ workers: [], lost: 0 })
})
