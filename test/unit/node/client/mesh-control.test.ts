import { expect, test } from 'vitest'
import { ShoalError, type MessageType, type Reply } from '../../../../src/base/index.ts'
import { MeshControl } from '../../../../src/node/client/mesh-control.ts'
import { withLeaderRetry } from '../../../../src/node/client/leader-retry.ts'
import type { MeshAccess } from '../../../../src/node/access/mesh-access.ts'

const PROGRESS = {
  peerId: 'a',
  name: 'p1',
  state: 'up',
  draining: true,
  slots: 3,
  blocks: 0,
  bytes: 0,
  unsafe: 0,
  votes: true,
  jobs: 0,
  fullPeers: [],
  done: false,
}

/** A mesh in which each request fails with these errors first. It records the requests. */
function meshWith(...errors: ShoalError[]): { access: MeshAccess; asked: unknown[] } {
  const asked: unknown[] = []
  const never = (): never => {
    throw new Error('not asked in this test')
  }
  const access: MeshAccess = {
    requester: never,
    callLeader: never,
    callPeer: never,
    async callAttached<Request, Head>(type: MessageType<Request, Head>, head: Request): Promise<Reply<Head>> {
      asked.push(type.request.parse(head))
      const error = errors.shift()
      if (error !== undefined) throw error
      return { head: type.reply.parse({ ...PROGRESS, weight: 2 }), body: (async function* () {})() }
    },
    handle: never,
    onLeaderChange: never,
    onReattached: never,
  }
  return { access, asked }
}

const lost = [
  () => new ShoalError('UNKNOWN_OUTCOME', { what: 'peer-drain' }, 'the leader fell silent'),
  () => new ShoalError('CONNECTION_LOST', { peer: 'a' }),
  () => new ShoalError('UNREACHABLE', { peer: 'a' }),
  () => new ShoalError('NO_QUORUM', { term: 3, voters: ['a'] }),
]

test('a drain request is retried after lost connections and leaders until it returns progress', async () => {
  const { access, asked } = meshWith(...lost.map(error => error()))
  const mesh = new MeshControl(withLeaderRetry(access))
  expect(await mesh.drain('p1', { degraded: true })).toEqual(PROGRESS)
  expect(asked).toEqual(Array.from({ length: lost.length + 1 }, () => ({ peer: 'p1', degraded: true })))
})

test('a weight change is retried after lost connections and leaders', async () => {
  const { access, asked } = meshWith(...lost.map(error => error()))
  await new MeshControl(withLeaderRetry(access)).weigh('p1', 2)
  expect(asked).toHaveLength(lost.length + 1)
})

test('a rejected drain request is not retried', async () => {
  const { access, asked } = meshWith(new ShoalError('DRAIN_REFUSED', { peer: 'p1', reason: 'too few' }))
  await expect(new MeshControl(withLeaderRetry(access)).drain('p1')).rejects.toMatchObject({
    code: 'DRAIN_REFUSED',
  })
  expect(asked).toHaveLength(1)
})

test('a backfill names an invalid time', async () => {
  const mesh = new MeshControl(meshWith().access)
  await expect(mesh.triggerSchedule('s', { at: new Date('yesterday') })).rejects.toThrow('pass a valid Date')
})
