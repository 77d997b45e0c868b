import { hash } from 'node:crypto'
import * as fs from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { asFileId, bodyOf, type BlockId } from '../../../../src/base/index.ts'
import { blockIdOf, DiskBlockStore, type StoreFs } from '../../../../src/dht/index.ts'
import { bytesOf } from '../../../support/dht/dht-mesh.ts'
import { FaultyFs } from '../../../support/dht/faulty-fs.ts'

const BLOCKS = Array.from({ length: 8 }, (_, at) => ({
  blockId: blockIdOf(asFileId(String(at).repeat(32)), 0, 'a1'),
  bytes: Buffer.from(`block ${at};`.repeat(100)),
}))
const IDS = BLOCKS.map(({ blockId }) => blockId)
const FIXTURE = join(import.meta.dirname, '../../../fixtures/pack-1')

let directory: string
let packs: string
let faulty: FaultyFs
beforeEach(async () => {
  directory = await fs.mkdtemp(join(tmpdir(), 'shoal-packs-'))
  packs = join(directory, 'blocks', 'packs')
  faulty = new FaultyFs()
})
afterEach(() => fs.rm(directory, { recursive: true, force: true }))

const open = (disk: StoreFs = faulty): Promise<DiskBlockStore> =>
  DiskBlockStore.open({ directory, peer: 'ada', diskReserveBytes: 1_000, fs: disk })

async function filled(disk?: StoreFs): Promise<DiskBlockStore> {
  const store = await open(disk)
  await store.writeMany(BLOCKS)
  return store
}

async function expectBlocks(store: DiskBlockStore, ids: readonly BlockId[]): Promise<void> {
  expect(store.list().sort()).toEqual(ids)
  for (const { blockId, bytes } of BLOCKS.filter(block => ids.includes(block.blockId))) {
    expect(await bytesOf(store.read(blockId))).toEqual(bytes)
    expect(await store.verify(blockId)).toEqual({ blockId, sizeBytes: 800, sha256: hash('sha256', bytes) })
  }
}

async function change(edit: (pack: Buffer) => Buffer | void): Promise<void> {
  const path = join(packs, (await fs.readdir(packs)).sort()[0]!)
  const bytes = await fs.readFile(path)
  await fs.writeFile(path, edit(bytes) ?? bytes)
}

describe('a pack', () => {
  it('is synced before it is renamed, and its directory before the write returns', async () => {
    await using store = await open()
    faulty.calls.length = 0
    await store.writeMany(BLOCKS)
    const calls = faulty.calls.map(({ operation }) => operation)
    expect(calls).toEqual(['statfs', 'open', 'writev', 'datasync', 'rename', 'open', 'sync'])
    expect(faulty.calls.at(-1)?.path).toBe(packs)
    expect(String(await bytesOf(store.read(IDS[3]!, { start: 6, end: 9 })))).toBe('3;b')
    await expectBlocks(await open(), IDS)
  })

  it('of version 1 opens, and one of a later version is refused', async () => {
    await fs.cp(FIXTURE, packs, { recursive: true })
    await expectBlocks(await open(), IDS.slice(1))
    await change(pack => {
      const end = 12 + pack.readUInt32LE(8)
      pack.writeUInt16LE(2, 4)
      pack.writeUInt32LE(crc32(pack.subarray(0, end)), end)
    })
    await expect(open()).rejects.toThrow('a newer Shoal wrote it')
  })

  it.each(['writev', 'datasync', 'rename', 'sync'])('leaves nothing when %s fails', async failing => {
    await using store = await open()
    const end = faulty.fail('ENOSPC', operation => operation === failing)
    await expect(store.writeMany(BLOCKS)).rejects.toMatchObject({ code: 'DISK_FULL' })
    end()
    faulty.setFree(2_000)
    await expect(store.writeMany(BLOCKS)).rejects.toMatchObject({ code: 'DISK_FULL' })
    expect([store.list(), await fs.readdir(packs), await fs.readdir(join(directory, 'tmp'))]).toEqual([
      [],
      [],
      [],
    ])
  })

  it('drops deleted blocks, is compacted when half are deleted, and is removed with the last one', async () => {
    await using store = await filled()
    for (const [at, blockId] of IDS.entries()) {
      const reading = bytesOf(store.read(IDS[7]!))
      if (at === 7) await reading
      await Promise.all([store.delete(blockId), reading])
      await expectBlocks(store, IDS.slice(at + 1))
      await expectBlocks(await open(), IDS.slice(at + 1))
      expect(await fs.readdir(packs)).toHaveLength([2, 3, 4, 1, 2, 1, 1, 0][at]!)
    }
  })

  it('supports reads and deletes during compaction', async () => {
    let during: (() => Promise<unknown>) | undefined
    await using store = await filled({
      ...fs,
      open: async (path, flags) => {
        const act = during
        during = undefined
        await act?.()
        return faulty.open(path, flags)
      },
    })
    during = () => Promise.all(IDS.slice(0, 6).map(blockId => store.delete(blockId)))
    expect(await bytesOf(store.read(IDS[7]!))).toEqual(BLOCKS[7]!.bytes)
    await expectBlocks(await open(), IDS.slice(6))
  })

  it('is read while a block file replaces its last block', async () => {
    let during: (() => Promise<unknown>) | undefined
    await using store = await filled({
      ...fs,
      open: async (path, flags) => {
        const act = during
        during = undefined
        await act?.()
        return faulty.open(path, flags)
      },
    })
    const { blockId, bytes } = BLOCKS[7]!
    for (const other of IDS.slice(0, 7)) await store.delete(other)
    during = () => store.write(blockId, bodyOf(bytes))
    expect(await bytesOf(store.read(blockId))).toEqual(bytes)
  })

  it('does not change after its store is closed', async () => {
    const store = await filled()
    for (const blockId of IDS.slice(0, 3)) await store.delete(blockId)
    const compacting = store.delete(IDS[3]!)
    await store[Symbol.asyncDispose]()
    faulty.calls.length = 0
    await Promise.all([compacting, store.delete(IDS[4]!)])
    expect(faulty.calls).toEqual([])
    await expectBlocks(await open(), IDS.slice(4))
  })

  it.each(['open', 'read'])(
    'is available again at the next start after the disk failed to %s it',
    async failing => {
      {
        await using store = await filled()
        await store.delete(IDS[0]!)
      }
      const end = faulty.fail(
        'EIO',
        (operation, path) => operation === failing && path.startsWith(`${packs}/`),
      )
      await expectBlocks(await open(), [])
      end()
      await expectBlocks(await open(), IDS.slice(1))
    },
  )

  it('keeps each block once after a crash in its compaction, or a repeated write', async () => {
    await using store = await filled()
    await store.writeMany(BLOCKS)
    expect(await fs.readdir(packs)).toHaveLength(1)
    const end = faulty.fail('EIO', operation => operation === 'unlink')
    for (const blockId of IDS.slice(0, 4)) await store.delete(blockId)
    end()
    expect(await fs.readdir(packs)).toHaveLength(6)
    await expectBlocks(await open(), IDS.slice(4))
    expect((await fs.readdir(packs)).filter(name => !name.includes('.'))).toHaveLength(1)
  })

  it('loses only its corrupt records, which are replaced by block files', async () => {
    await using store = await filled()
    await change(pack =>
      pack.fill('x', pack.indexOf('block 0;'), pack.indexOf('block 0;') + 1).subarray(0, -1),
    )
    for (const at of [0, 7]) {
      const { blockId, bytes } = BLOCKS[at]!
      await expect(bytesOf(store.read(blockId))).rejects.toMatchObject({ code: 'CORRUPT_REPLICA' })
      const wanted = BLOCKS.map(block => ({ ...block, sizeBytes: 800, sha256: hash('sha256', block.bytes) }))
      expect(await store.readSmall(wanted)).toEqual(
        BLOCKS.map((block, other) => (other === at || other === 7 ? undefined : block.bytes)),
      )
      if (at === 0) {
        await store.quarantine(blockId)
        expect((await open()).quarantined()).toEqual([blockId])
      }
      await store.write(blockId, bodyOf(bytes))
    }
    await expectBlocks(store, IDS)
    await expectBlocks(await open(), IDS)
  })

  it('with a corrupt index is rewritten by the scrub, or quarantined at startup', async () => {
    await using store = await filled()
    await change(pack => pack.fill(0, 20, 21))
    await expectBlocks(store, IDS)
    await expectBlocks(await open(), IDS)
    await change(pack => pack.fill(0, 20, 21))
    await expectBlocks(await open(), [])
    expect(await fs.readdir(join(directory, 'bad'))).toHaveLength(1)
  })

  it('counts as verified after a restart only when all its blocks were', async () => {
    await using store = await filled()
    await fs.utimes(join(packs, (await fs.readdir(packs))[0]!), 1, 1)
    for (const blockId of IDS.slice(1)) await store.verify(blockId)
    expect((await open()).verifiedMs(IDS[1]!)).toBe(1_000)
    await store.verify(IDS[0]!)
    expect((await open()).verifiedMs(IDS[1]!)).toBeGreaterThan(1_000)
  })
})
