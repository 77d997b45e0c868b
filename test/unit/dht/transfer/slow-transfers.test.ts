import { randomBytes } from 'node:crypto'
import { afterEach, describe, expect, it } from 'vitest'
import { asPeerId, sleep } from '../../../../src/base/index.ts'
import type { BlockStatus, FileOptions } from '../../../../src/dht/index.ts'
import { bytesOf, chunked, DhtMesh, eventually } from '../../../support/dht/dht-mesh.ts'

const BYTES = randomBytes(2 ** 20)
const HOLDERS = ['ada', 'bob', 'cyd']

let mesh: DhtMesh
afterEach(async () => mesh[Symbol.asyncDispose]())

/** Starts three holders that serve a block in four pieces with waits between, and an empty peer, dan. */
async function start(wait: () => Promise<void>, options: Partial<FileOptions> = {}): Promise<BlockStatus> {
  mesh = await DhtMesh.start(HOLDERS, options)
  await mesh.client('ada').put('/f', BYTES, { format: 'binary' })
  await mesh.join('dan')
  for (const name of HOLDERS) {
    const { store } = mesh.peer(name)
    store.read = async function* (_blockId, { start: from } = {}) {
      store.reads++
      for await (const chunk of chunked(BYTES.subarray(from), BYTES.length / 4)) {
        yield chunk
        await wait()
      }
    }
  }
  return mesh.namespace.blocksOf('/f')[0]!
}

const reads = (): number => HOLDERS.reduce((sum, name) => sum + mesh.peer(name).store.reads, 0)

describe('a slow transfer that makes progress', () => {
  it('does not trigger a hedged read', async () => {
    const block = await start(() => sleep(300), { hedgeFloorMs: 200 })
    expect((await bytesOf(mesh.peer('dan').service.readBlock('/f', block))).equals(BYTES)).toBe(true)
    expect(reads()).toBe(1)
  })

  it('continues when the requesting leader is gone, and reports progress to the next leader', async () => {
    const held = Promise.withResolvers<void>()
    const { blockId, sha256, holders } = await start(() => held.promise)
    const request = { blockId, bytes: BYTES.length, sha256, from: holders }
    const deposed = new AbortController()
    const first = mesh.peer('ada').service.askToCopy(asPeerId('dan'), request, { signal: deposed.signal })
    await eventually('the copy is under way', () => mesh.peer('dan').store.busy() > 0)
    deposed.abort()
    await expect(first).rejects.toMatchObject({ code: 'CANCELLED' })
    let reports = 0
    const second = mesh
      .peer('dan')
      .service.askToCopy(asPeerId('dan'), request, { onProgress: () => void reports++ })
    held.resolve()
    expect(await second).toMatchObject({ copied: true })
    expect(reads()).toBe(1)
    expect(reports).toBeGreaterThan(0)
  })
})
