import { mkdtempSync, readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { asBlockId } from '../../../../src/base/index.ts'
import { draftsPrefixIn, DraftWriter, type DraftAppend, type FileFormat } from '../../../../src/dht/index.ts'
import { bytesOf, chunked, DhtMesh, eventually, type MeshPeer } from '../../../support/dht/dht-mesh.ts'

const PARTITION_BYTES = 100_000
const TEXT = Buffer.from(Array.from({ length: 20_000 }, (_, i) => `${i},"two\nlines"\n`).join(''))

/** Writes `TEXT` to drafts, as a worker of the peer would. */
function drafted(
  { store }: MeshPeer,
  format: FileFormat = 'lines',
): { directory: string; pieces: DraftAppend[] } {
  const directory = mkdtempSync(draftsPrefixIn(join(dirname(store.pathOf(ANY_BLOCK)), '../..')))
  const pieces: DraftAppend[] = []
  const writer = new DraftWriter({ directory, format, partitionBytes: PARTITION_BYTES }, 0, piece =>
    pieces.push(piece),
  )
  for (let at = 0; at < TEXT.length; at += 7_001) writer.write(TEXT.subarray(at, at + 7_001))
  writer.endFile()
  return { directory, pieces }
}
const ANY_BLOCK = asBlockId(`${'0'.repeat(32)}-0-0`)

async function* from<T>(pieces: readonly T[]): AsyncGenerator<T, void> {
  yield* pieces
}

const start = (...names: string[]): Promise<DhtMesh> =>
  DhtMesh.start(names, { partitionBytes: PARTITION_BYTES })
const NEAR = { near: true, isLarge: true }

/** Verifies every replica and that the content is `TEXT`. Returns the blocks. */
async function checked(mesh: DhtMesh, path: string) {
  const blocks = mesh.namespace.blocksOf(path)
  for (const { blockId, sha256, holders } of blocks) {
    for (const holder of holders)
      expect(await mesh.peer(holder).store.verify(blockId)).toMatchObject({ sha256 })
  }
  const { body } = await mesh.peer('a').service.open(path)
  expect((await bytesOf(body)).equals(TEXT)).toBe(true)
  return blocks
}

test.each([
  ['lines', 1],
  ['csv', 2],
  ['binary', 3],
] as const)(
  'drafts in %s format with %i replicas produce the same blocks as a put',
  async (format, replication) => {
    await using mesh = await start('a', 'b', 'c', 'd')
    const peer = mesh.peer('a')
    const { directory, pieces } = drafted(peer, format)
    await peer.service.put('/drafted', from(pieces), { format, replication })
    await peer.service.put('/put', chunked(TEXT), { format, replication })
    const shapeOf = async (path: string): Promise<unknown[]> =>
      (await checked(mesh, path)).map(({ sha256, holders }) => [sha256, holders.length])
    expect(await shapeOf('/drafted')).toEqual(await shapeOf('/put'))
    await eventually('no draft is left', () => readdirSync(directory).length === 0)
  },
)

test.each([1, 3])(
  'with %i replicas the draft itself is synced and becomes the replica',
  async replication => {
    await using mesh = await start('a', 'b', 'c')
    const peer = mesh.peer('a')
    const { pieces } = drafted(peer)
    const inodes = pieces.filter(({ end }) => end !== undefined).map(({ draft }) => statSync(draft).ino)
    await peer.service.put('/f', from(pieces), { ...NEAR, replication })
    const blocks = await checked(mesh, '/f')
    expect(blocks.map(({ blockId }) => statSync(peer.store.pathOf(blockId)).ino)).toEqual(inodes)
    for (const { blockId } of blocks) {
      const calls = peer.fs.calls
        .filter(({ path }) => path.includes(blockId))
        .map(({ operation }) => operation)
      expect(calls.filter(call => call === 'datasync' || call === 'rename')).toEqual([
        'datasync',
        'datasync',
        'rename',
        'rename',
      ])
    }
  },
)

test.each([
  ['is full', ({ fs }: MeshPeer): unknown => fs.setFree(-1)],
  [
    'cannot sync',
    ({ fs }: MeshPeer): unknown =>
      fs.fail('EIO', (call, path) => call === 'datasync' && !path.includes('probe')),
  ],
])('when the only owner’s disk %s, another peer takes the draft', async (_, spoil) => {
  await using mesh = await start('a', 'b')
  const peer = mesh.peer('a')
  const { directory, pieces } = drafted(peer)
  spoil(peer)
  await peer.service.put('/f', from(pieces), { ...NEAR, replication: 1 })
  expect((await checked(mesh, '/f')).flatMap(({ holders }) => holders)).toEqual(['b', 'b', 'b', 'b'])
  await eventually('no file is left', () => readdirSync(dirname(directory), { recursive: true }).length === 1)
})

test('a draft that is shorter than its checksums say is not stored', async () => {
  await using mesh = await start('a')
  const peer = mesh.peer('a')
  const { pieces } = drafted(peer)
  truncateSync(pieces[0]!.draft, 10)
  await expect(peer.service.put('/f', from(pieces))).rejects.toMatchObject({ code: 'CORRUPT_REPLICA' })
})

test('a put fails with UNDER_REPLICATED when its draft was corrupted on disk', async () => {
  await using mesh = await start('a', 'b', 'c')
  const peer = mesh.peer('a')
  const { pieces } = drafted(peer)
  writeFileSync(pieces[0]!.draft, readFileSync(pieces[0]!.draft).reverse())
  await expect(peer.service.put('/f', from(pieces))).rejects.toMatchObject({ code: 'UNDER_REPLICATED' })
})

test.each([1, 3])(
  'a write can switch from a partial draft to streamed bytes, with %i replicas',
  async replication => {
    await using mesh = await start('a', 'b', 'c')
    const peer = mesh.peer('a')
    const [first, second] = Map.groupBy(drafted(peer, 'csv').pieces, ({ draft }) => draft).values()
    const half = { draft: second![0]!.draft, addedBytes: 70_003 }
    const rest = TEXT.subarray(statSync(first![0]!.draft).size + half.addedBytes)
    await peer.service.put('/f', from([...first!, half, rest]), { ...NEAR, format: 'csv', replication })
    await peer.service.put('/put', chunked(TEXT), { format: 'csv' })
    const hashesOf = async (path: string): Promise<string[]> =>
      (await checked(mesh, path)).map(({ sha256 }) => sha256)
    expect(await hashesOf('/f')).toEqual(await hashesOf('/put'))
  },
)

test('the pipeline is closed while a task pauses', async () => {
  await using mesh = await DhtMesh.start(['a', 'b', 'c'], { pauseMs: 10 })
  const [first, ...rest] = drafted(mesh.peer('a')).pieces.filter(({ end }) => end !== undefined)
  const { draft } = first!
  const other = mesh.peer('b')
  async function* pausing(): AsyncGenerator<DraftAppend, void> {
    yield { draft, addedBytes: 80_000 }
    await sleep(100)
    await eventually('the pipeline is closed', () => other.store.busy() === 0)
    yield { ...first!, addedBytes: statSync(draft).size - 80_000 }
    for (const piece of rest) yield { ...piece, addedBytes: statSync(piece.draft).size }
  }
  await mesh.peer('a').service.put('/f', pausing())
  expect((await checked(mesh, '/f')).map(({ holders }) => holders.length)).toEqual([3, 3, 3, 3])
})
