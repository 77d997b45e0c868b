import { describe, expect, it, vi } from 'vitest'
import { FileService, SMALL_BLOCK_BYTES } from '../../../../../../src/dht/index.ts'
import { BlockReadAhead } from '../../../../../../src/node/executor/worker/storage/block-read-ahead.ts'
import { InProcessMesh } from '../../../../../support/cluster/in-process-mesh.ts'

describe('read-ahead', () => {
  /** Batches have three blocks, and `d` is not small. */
  function reader(): { read: (id: string, end?: number) => Promise<string | undefined>; asked: string[] } {
    const asked: string[] = []
    const ahead = new BlockReadAhead('a b c d e f'.split(' '), ids => {
      asked.push(ids.join(''))
      return Promise.resolve(ids.slice(0, 3).map(id => (id === 'd' ? null : Buffer.from(`<${id}>`))))
    })
    const read = async (id: string, end = 2): Promise<string | undefined> => {
      const bytes = await ahead.read(id, 1, end)
      return bytes && Buffer.from(bytes).toString()
    }
    return { read, asked }
  }

  it('fetches the first block by itself, and starts each batch where the previous one ended', async () => {
    const { read, asked } = reader()
    const texts = []
    for (const id of 'aabbcdef') texts.push(await read(id))
    expect(texts).toEqual(['a', 'a', 'b', 'b', 'c', undefined, 'e', 'f'])
    expect(asked).toEqual(['a', 'bcdef', 'ef'])
  })

  it('shares a batch between concurrent reads, and fetches no block twice', async () => {
    const { read, asked } = reader()
    await read('a')
    expect(await Promise.all([read('b'), read('c')])).toEqual(['b', 'c'])
    expect([await read('e'), await read('b')]).toEqual(['e', undefined])
    expect(asked).toHaveLength(3)
  })

  it('does not fetch large blocks, or blocks that the task does not list', async () => {
    const { read, asked } = reader()
    await read('a')
    expect([await read('b', SMALL_BLOCK_BYTES + 1), await read('z')]).toEqual([undefined, undefined])
    expect(asked).toEqual(['a'])
  })
})

it('lets tasks read the small files of other peers in batches', { timeout: 120_000 }, async () => {
  await using cluster = await InProcessMesh.start(3)
  const { mesh } = cluster.peers[0]!
  const files = Array.from({ length: 60 }, (_, at) => [`/in/${100 + at}.txt`, `line ${at}\n`] as const)
  await Promise.all(files.map(([path, text]) => mesh.fs.put(path, text, { parents: true, replication: 1 })))
  const single = vi.spyOn(FileService.prototype, 'readBlock')
  expect(await mesh.wholeTextFiles('/in').coalesce(1).collect()).toEqual(files)
  expect(single.mock.calls.length).toBeLessThan(5)
  expect(await mesh.textFile('/in').coalesce(1).collect()).toEqual(files.map(([, text]) => text.trim()))
})
