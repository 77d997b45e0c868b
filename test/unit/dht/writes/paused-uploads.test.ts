import { randomBytes } from 'node:crypto'
import { PassThrough } from 'node:stream'
import { afterEach, expect, test } from 'vitest'
import { sleep } from '../../../../src/base/index.ts'
import type { FileOptions } from '../../../../src/dht/index.ts'
import { bytesOf, DhtMesh, eventually } from '../../../support/dht/dht-mesh.ts'

const PIECE = 100_000
const BYTES = randomBytes(4 * PIECE)
const PEERS = ['ada', 'bob', 'cyd', 'dan', 'eve']
const BODY_IDLE_MS = 300

let mesh: DhtMesh
afterEach(async () => mesh[Symbol.asyncDispose]())

async function start(options: Partial<FileOptions> = {}): Promise<void> {
  mesh = await DhtMesh.start(PEERS, { pauseMs: 20, orphanGraceMs: 0, removedGraceMs: 0, ...options })
}

/** Requests of clients time out soon from now on. */
function shortenIdleLimit(): void {
  Object.assign(mesh.network, { bodyIdleTimeoutMs: BODY_IDLE_MS })
}

const stores = () =>
  [...mesh.peers.values()].filter(({ name }) => !mesh.isDead(name)).map(({ store }) => store)
const replicas = (): number => stores().reduce((sum, store) => sum + store.list().length, 0)
const sweep = () =>
  Promise.all(PEERS.filter(name => !mesh.isDead(name)).map(name => mesh.peer(name).service.collectOrphans()))
const isStored = async (path: string, bytes: Buffer): Promise<boolean> =>
  (await bytesOf(mesh.client('ada').get(path))).equals(bytes)

/** Resolves when the pause has closed the pipeline. */
async function writeAndPause(source: PassThrough, piece: number): Promise<void> {
  const before = replicas()
  source.write(BYTES.subarray(piece * PIECE, (piece + 1) * PIECE))
  await eventually(
    'the piece is stored and no replica is open',
    () => replicas() >= before + 3 && stores().every(store => store.busy() === 0),
  )
}

test('pauses close the pipeline, and change neither the bytes nor the partitions', async () => {
  await start()
  const source = new PassThrough()
  const put = mesh.client('ada').put('/f', source, { format: 'binary', partitionBytes: 3 * PIECE })
  await writeAndPause(source, 0)
  await sweep()
  await writeAndPause(source, 1)
  source.end(BYTES.subarray(2 * PIECE))
  expect(await put).not.toHaveProperty('degraded')
  expect(mesh.namespace.blocksOf('/f').map(({ sizeBytes }) => sizeBytes)).toEqual([3 * PIECE, PIECE])
  await sweep()
  expect(replicas()).toBe(6)
  expect(await isStored('/f', BYTES)).toBe(true)
})

test('an upload survives the death of two holders during its pause', async () => {
  await start()
  const source = new PassThrough()
  const put = mesh.client('ada').put('/f', source, { format: 'binary' })
  await writeAndPause(source, 0)
  const holders = PEERS.filter(name => name !== 'ada' && mesh.peer(name).store.list().length > 0)
  for (const name of holders.slice(0, 2)) mesh.kill(name)
  source.end(BYTES.subarray(PIECE))
  await put
  expect(await isStored('/f', BYTES)).toBe(true)
})

test('an upload that ends right after its pause is not acknowledged with dead holders', async () => {
  await start()
  const source = new PassThrough()
  const put = mesh.client('ada').put('/f', source, { format: 'binary' })
  await writeAndPause(source, 0)
  const holders = PEERS.filter(name => name !== 'ada' && mesh.peer(name).store.list().length > 0)
  for (const name of holders.slice(0, 2)) mesh.kill(name)
  source.end()
  await put
  expect(mesh.namespace.blocksOf('/f')[0]!.holders.filter(name => mesh.isDead(name))).toEqual([])
  expect(await isStored('/f', BYTES.subarray(0, PIECE))).toBe(true)
})

test.each(['put', 'append'] as const)(
  'a paused %s records its complete partitions, for repair',
  async how => {
    await start({ partitionBytes: PIECE })
    const client = mesh.client('ada')
    const old = BYTES.subarray(0, how === 'append' ? 3 : 0)
    if (how === 'append') await client.put('/f', old, { format: 'binary' })
    const source = new PassThrough()
    const upload =
      how === 'put' ? client.put('/f', source, { format: 'binary' }) : client.append('/f', source)
    const before = mesh.applied.length
    source.write(BYTES.subarray(old.length, 2 * PIECE + 10))
    await eventually('the log names both partitions', () => {
      const entries = mesh.applied.slice(before)
      return entries.flatMap(entry => (entry.type === 'add-blocks' ? entry.blocks : [])).length === 2
    })
    source.end(BYTES.subarray(2 * PIECE + 10))
    await upload
    expect(await isStored('/f', BYTES)).toBe(true)
  },
)

test('a put and an append may pause for longer than the idle timeout of a request body', async () => {
  await start()
  const client = mesh.client('ada')
  await client.put('/old', 'old', { format: 'binary' })
  shortenIdleLimit()
  async function* pausing(): AsyncGenerator<Uint8Array, void> {
    yield BYTES.subarray(0, PIECE)
    await sleep(2 * BODY_IDLE_MS)
    yield BYTES.subarray(PIECE)
  }
  await Promise.all([client.put('/new', pausing()), client.append('/old', pausing())])
  expect(await isStored('/new', BYTES)).toBe(true)
  expect(await isStored('/old', Buffer.concat([Buffer.from('old'), BYTES]))).toBe(true)
})

test('a pause longer than uploadIdleMs fails the upload and leaves no data', async () => {
  await start({ uploadIdleMs: 100 })
  const source = new PassThrough()
  source.write(BYTES)
  await expect(mesh.client('ada').put('/f', source)).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: 'the upload to /f sent nothing for 0.1 s',
  })
  await eventually('the pieces are deleted', async () => (await sweep()).length > 0 && replicas() === 0)
  expect(mesh.namespace.exists('/f')).toBe(false)
})

test('a paused upload beyond pausedUploadsMax is rejected, and the others continue', async () => {
  await start({ pausedUploadsMax: 1 })
  shortenIdleLimit()
  const sources = [new PassThrough(), new PassThrough()]
  const puts = sources.map((source, at) => mesh.client('ada').put(`/f${at}`, source))
  await expect(Promise.race(puts)).rejects.toMatchObject({
    code: 'BUSY',
    details: { what: 'paused uploads', limit: 1 },
  })
  for (const source of sources) source.end('x')
  expect(await Promise.any(puts)).toMatchObject({ bytes: 1 })
})
