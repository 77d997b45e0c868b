import { expect, test } from 'vitest'
import { z } from 'zod'
import { message, ShoalError, type MessageType, type Reply } from '../../../../src/base/index.ts'
import type { MeshAccess } from '../../../../src/node/access/mesh-access.ts'
import { withLeaderRetry } from '../../../../src/node/client/leader-retry.ts'

const ask = message({
  name: 'test.ask',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ tries: z.number() }),
})

/** A mesh whose first calls fail with the given errors. */
function answering(...errors: ShoalError[]): { access: MeshAccess; tries: () => number } {
  let tries = 0
  const answer = (): { tries: number } => {
    const error = errors[tries++]
    if (error !== undefined) throw error
    return { tries }
  }
  const never = (): never => {
    throw new Error('not asked in this test')
  }
  const access: MeshAccess = {
    requester: never,
    callLeader: async <Request, Head>(type: MessageType<Request, Head>) => type.reply.parse(answer()),
    callPeer: never,
    async callAttached<Request, Head>(type: MessageType<Request, Head>): Promise<Reply<Head>> {
      return { head: type.reply.parse(answer()), body: (async function* () {})() }
    },
    handle: never,
    onLeaderChange: never,
    onReattached: never,
  }
  return { access, tries: () => tries }
}

const noQuorum = (): ShoalError => new ShoalError('NO_QUORUM', { term: 3, voters: ['a'] })

test('a call that reached no leader is retried, and calls onWaiting once', async () => {
  const { access, tries } = answering(noQuorum(), noQuorum())
  let told = 0
  const calm = withLeaderRetry(access, { onWaiting: () => told++ })
  expect(await calm.callLeader(ask, {})).toEqual({ tries: 3 })
  expect(tries()).toBe(3)
  expect(told).toBe(1)
  const { access: again } = answering(noQuorum())
  expect((await withLeaderRetry(again).callAttached(ask, {})).head).toEqual({ tries: 2 })
})

const unknown = (): ShoalError => new ShoalError('UNKNOWN_OUTCOME', { what: 'mkdir' })

test('a call with an unknown outcome is retried until a leader replies', async () => {
  const { access, tries } = answering(unknown(), noQuorum(), unknown())
  expect((await withLeaderRetry(access).callAttached(ask, {})).head).toEqual({ tries: 4 })
  expect(tries()).toBe(4)
})

test('the final error is UNKNOWN_OUTCOME if any attempt may have taken effect', async () => {
  const { access } = answering(unknown(), ...Array.from({ length: 100 }, noQuorum))
  await expect(withLeaderRetry(access, { waitMs: 150 }).callAttached(ask, {})).rejects.toMatchObject({
    code: 'UNKNOWN_OUTCOME',
  })
})

test('a call that fails with NOT_FOUND is not retried', async () => {
  const { access, tries } = answering(new ShoalError('NOT_FOUND', { path: '/a' }))
  await expect(withLeaderRetry(access).callAttached(ask, {})).rejects.toMatchObject({ code: 'NOT_FOUND' })
  expect(tries()).toBe(1)
})

test('a call with a stream is not retried, nor is any call when waitMs is 0', async () => {
  const { access, tries } = answering(noQuorum(), noQuorum())
  const body = (async function* () {})()
  await expect(withLeaderRetry(access).callAttached(ask, {}, { body })).rejects.toMatchObject({
    code: 'NO_QUORUM',
  })
  await expect(withLeaderRetry(access, { waitMs: 0 }).callLeader(ask, {})).rejects.toMatchObject({
    code: 'NO_QUORUM',
  })
  expect(tries()).toBe(2)
})
