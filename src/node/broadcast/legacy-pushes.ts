/**
 * Only clients of 0.2.0 need this file. They push each broadcast to the peer that they are attached to, after they have
 * submitted its job. Later clients wait for that peer to read it.
 */
import { z } from 'zod'
import { message, sleep, Waiters, type Transport } from '../../base/index.ts'
import { BROADCAST, broadcastRef, type BroadcastRef, type Requester } from '../../rdd/index.ts'
import type { IncomingBroadcast } from './incoming-broadcast.ts'

/** Requester → the peer that it is attached to: the bytes are the body. */
export const putBroadcast = message({
  name: 'node.broadcast.put',
  from: 'everyone',
  bodyClass: 'ingress',
  request: z.object({ session: z.string(), generation: z.int().nonnegative(), ref: broadcastRef }),
  reply: z.object({}),
})

/** Peer → requester: no peer has the broadcast any more, so it is to be pushed again. */
export const wantBroadcast = message({
  name: 'node.broadcast.want',
  from: 'peers',
  request: z.object({ id: z.string() }),
  reply: z.object({ state: z.enum(['coming', 'destroyed', 'unknown']) }),
})

export function isPushed({ pieceBytes }: BroadcastRef): boolean {
  return pieceBytes === undefined
}

/**
 * Feeds each push into the fetch of its broadcast, which `join` starts if necessary.
 * @returns waiters that are woken when a push begins
 */
export function servePushes(
  transport: Transport,
  join: (
    ref: BroadcastRef,
    session: string,
    requester: () => Requester,
  ) => { incoming: IncomingBroadcast; done: Promise<void> },
): Waiters {
  const waiters = new Waiters()
  transport.handle(putBroadcast, async ({ from, head: { ref, session, generation }, body }) => {
    const { incoming, done } = join(ref, session, () => ({ client: from, relay: transport.self, epoch: 0 }))
    incoming.generation = generation
    waiters.wake()
    await incoming.fill(body, 0)
    await done
    return {}
  })
  return waiters
}

/** Resolves when a push has stalled. @throws the reason of `incoming.ended` once the broadcast is complete or abandoned */
export async function untilPushStalls(incoming: IncomingBroadcast): Promise<void> {
  for (let before = -1; before < incoming.receivedBytes;) {
    before = incoming.receivedBytes
    await sleep(BROADCAST.arrivalWaitMs, { signal: incoming.ended })
  }
}
