import { expect, test } from 'vitest'
import { asFileId } from '../../../../src/base/index.ts'
import { blockIdOf } from '../../../../src/dht/index.ts'
import { blockPipe } from '../../../../src/dht/messages/block-messages.ts'
import { BODY_BUDGETS } from '../../../../src/net/config.ts'
import { LinkedTransports } from '../../../support/net/linked-transports.ts'

const BLOCK = {
  blockId: blockIdOf(asFileId('0'.repeat(32)), 0, 'abcdef01'),
  path: '/f',
  leaseIndex: 1,
  offset: 0,
  needed: 1,
}

test('write pipelines in opposite directions do not deadlock when they exceed the body budget', async () => {
  await using mesh = new LinkedTransports()
  const [ann, bob] = [await mesh.start('ann'), await mesh.start('bob')]
  await ann.dialAddress(bob.addresses()[0]!)
  await expect.poll(() => bob.linkTo(ann.self)).toBeDefined()
  const count = BODY_BUDGETS.replica.bodiesMax + 1
  const arrivals = Array.from({ length: 2 * count }, () => Promise.withResolvers<void>())
  for (const [self, other] of [
    [ann, bob],
    [bob, ann],
  ] as const) {
    self.handle(blockPipe, async ({ head, body }) => {
      if (head.next.length > 0)
        return (await self.call(other.self, blockPipe, { ...head, next: head.next.slice(1) }, { body })).head
      for await (const [index] of body) arrivals[index!]!.resolve()
      return { replicas: [] }
    })
  }
  // As a block that is larger than what a hop buffers: it ends only after its first bytes have reached the last peer.
  async function* block(index: number): AsyncGenerator<Uint8Array> {
    yield Uint8Array.of(index)
    await arrivals[index]!.promise
  }

  const writes = arrivals.map((_, index) => {
    const [from, to] = index < count ? [ann, bob] : [bob, ann]
    return from.call(to.self, blockPipe, { ...BLOCK, next: [from.self, to.self] }, { body: block(index) })
  })
  expect(await Promise.all(writes)).toHaveLength(2 * count)
})

test("cancelling a local call makes the handler's body fail with CANCELLED instead of ending normally", async () => {
  await using mesh = new LinkedTransports()
  const ann = await mesh.start('ann')
  const cancel = new AbortController()
  const reading = Promise.withResolvers<unknown>()
  ann.handle(blockPipe, ({ body }) => {
    reading.resolve(Array.fromAsync(body, () => setImmediate(() => cancel.abort())))
    return new Promise(() => {})
  })
  async function* unfinished(): AsyncGenerator<Uint8Array> {
    yield Uint8Array.of(1)
    await new Promise(() => {})
  }

  const options = { body: unfinished(), signal: cancel.signal }
  const ends = await Promise.allSettled([
    ann.call(ann.self, blockPipe, { ...BLOCK, next: [] }, options),
    reading.promise,
  ])
  expect(ends).toMatchObject([{ status: 'rejected' }, { reason: { code: 'CANCELLED' } }])
})
