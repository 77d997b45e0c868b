import { createHash, randomBytes } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { blockPipe } from '../../../../src/dht/messages/block-messages.ts'
import { chunked, DhtMesh } from '../../../support/dht/dht-mesh.ts'

/** Larger than `replayBytes`, the prefix of a block that the writer buffers. */
const BYTES = randomBytes(3 * 2 ** 20)

let mesh: DhtMesh
beforeEach(async () => {
  mesh = await DhtMesh.start(['ada', 'bob', 'cyd'], { replayBytes: 2 ** 21, lateReplicaMs: 20_000 })
  mesh.peer('ada').fs.setFree(-1)
})
afterEach(async () => mesh[Symbol.asyncDispose]())

const put = (): Promise<unknown> =>
  mesh.peer('ada').service.put('/f', chunked(BYTES, 128 * 1024), { format: 'binary' })

async function* damaged(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of body) yield Buffer.from(chunk).fill(0, 0, 16)
}

describe('a writer whose own disk is full', () => {
  it('records the hash of the bytes that it was given', async () => {
    await put()
    const [block] = mesh.namespace.blocksOf('/f')
    expect(block?.sha256).toBe(createHash('sha256').update(BYTES).digest('hex'))
    expect(block?.holders.toSorted()).toEqual(['bob', 'cyd'])
  })

  it('fails the write when all replicas acknowledge the same corrupted bytes', async () => {
    const { transport } = mesh.peer('ada')
    const call = transport.call.bind(transport)
    transport.call = (to, type, head, options = {}) =>
      type.name === blockPipe.name && options.body !== undefined
        ? call(to, type, head, { ...options, body: damaged(options.body) })
        : call(to, type, head, options)
    await expect(put()).rejects.toMatchObject({ code: 'UNDER_REPLICATED' })
    expect(mesh.namespace.exists('/f')).toBe(false)
  })
})
