import { rm } from 'node:fs/promises'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { bodyOf, ShoalError, type BlockId } from '../../../../src/base/index.ts'
import { FileClient, SMALL_BLOCK_BYTES, SMALL_READS } from '../../../../src/dht/index.ts'
import { fileGetSmall } from '../../../../src/dht/messages/small-read-messages.ts'
import { bytesOf, DhtMesh, eventually } from '../../../support/dht/dht-mesh.ts'
import { gather } from '../../../support/gather.ts'

const PATHS = Array.from({ length: 12 }, (_, index) => `/f${index}`)
const TEXTS = PATHS.map(path => `the text of ${path}\n`)
const HOLDERS = ['ada', 'bob', 'cy']
let mesh: DhtMesh

async function start(options = {}) {
  mesh = await DhtMesh.start(HOLDERS, options)
  await Promise.all(PATHS.map((path, index) => mesh.client('ada').put(path, TEXTS[index]!)))
  // dan joins later, so it holds no blocks.
  await mesh.join('dan')
}

beforeEach(() => start())

afterEach(() => mesh[Symbol.asyncDispose]())

async function textsAt(peer: string, paths = PATHS, options = {}): Promise<(string | undefined)[]> {
  const read = FileClient.readSmall(mesh.client(peer), paths, options)
  return (await gather(read)).map(file => file && Buffer.from(file.bytes).toString())
}

function blockOf(path: string): BlockId {
  return mesh.namespace.blocksOf(path)[0]!.blockId
}

it('sends at most one request per holder, and none when the blocks are local', async () => {
  const remote = vi.spyOn(mesh.peer('dan').transport, 'call')
  const local = vi.spyOn(mesh.peer('ada').transport, 'call')
  expect(await textsAt('dan')).toEqual(TEXTS)
  expect(await textsAt('ada')).toEqual(TEXTS)
  const asked = remote.mock.calls.map(([peer]) => peer)
  expect(asked).toEqual([...new Set(asked)])
  expect(local).not.toHaveBeenCalled()
})

it.each(['ada', 'dan'])('reads a prefix of each file through %s', async peer => {
  expect(await textsAt(peer, PATHS, { end: 3 })).toEqual(PATHS.map(() => 'the'))
})

it('reads empty and multi-block files, and skips directories, large files and bad paths', async () => {
  const client = mesh.client('ada')
  await client.put('/empty', '')
  await client.put('/parts', 'one\ntwo\nthree\n', { partitionBytes: 4 })
  await client.put('/large', 'x'.repeat(SMALL_BLOCK_BYTES + 1))
  const texts = await textsAt('dan', ['/', '/empty', '/gone', '/parts', 'no path', '/large', '/f0'])
  expect(texts).toEqual([undefined, '', undefined, 'one\ntwo\nthree\n', undefined, undefined, TEXTS[0]])
})

it('continues with another request when a reply reaches its file or byte limit', async () => {
  const full = 'x'.repeat(SMALL_BLOCK_BYTES)
  await mesh.client('ada').put('/full', full)
  const paths = Array.from({ length: SMALL_READS.files + 40 }, (_, at) =>
    at < 20 ? '/full' : PATHS[at % 12]!,
  )
  expect(await textsAt('dan', paths)).toEqual(paths.map((_, at) => (at < 20 ? full : TEXTS[at % 12])))
})

it.each(['ada', 'dan'])(
  'falls back to good replicas when others are corrupt or missing, reading through %s',
  async peer => {
    for (const path of PATHS) {
      await mesh.flip('ada', blockOf(path))
      await rm(mesh.peer('bob').store.pathOf(blockOf(path)))
    }
    expect(await textsAt(peer)).toEqual(TEXTS)
  },
)

it('triggers the repair of a corrupt replica', async () => {
  await mesh.flip('ada', blockOf('/f3'), 9)
  expect(await textsAt('ada', PATHS, { end: 3 })).toEqual(PATHS.map(() => 'the'))
  const { store } = mesh.peer('ada')
  await eventually('ada has a good replica', () => store.verify(blockOf('/f3')).then(Boolean, () => false))
})

it('discards bytes corrupted in transit and reads from another holder', async () => {
  const { transport } = mesh.peer('dan')
  const call = transport.call.bind(transport)
  vi.spyOn(transport, 'call').mockImplementation(async (peer, ...rest) => {
    const { head, body } = await call(peer, ...rest)
    return { head, body: peer === 'cy' ? body : bodyOf((await bytesOf(body)).fill(0x21)) }
  })
  expect(await textsAt('dan')).toEqual(TEXTS)
})

it('falls back to another holder when one is dead and the disk of another hangs', async () => {
  await mesh[Symbol.asyncDispose]()
  await start({ readHeadTimeoutMs: 500, readIdleMs: 500 })
  mesh.kill('ada', { noticed: false })
  mesh.peer('bob').store.stalled = true
  // On a loaded machine the last holder may be late as well, which leaves the files to `get`.
  await eventually('all are read', async () => (await textsAt('dan')).every((text, at) => text === TEXTS[at]))
  await eventually('bob reads elsewhere', async () =>
    (await textsAt('bob')).every((text, at) => text === TEXTS[at]),
  )
})

it('skips only the file that has no good replica', async () => {
  for (const holder of HOLDERS) await mesh.flip(holder, blockOf('/f1'))
  expect(await textsAt('dan')).toEqual(TEXTS.map((text, index) => (index === 1 ? undefined : text)))
})

it('skips all files when every holder fails', async () => {
  vi.spyOn(mesh.peer('dan').transport, 'call').mockRejectedValue(
    new ShoalError('CONNECTION_LOST', { peer: 'ada' }),
  )
  expect(await textsAt('dan')).toEqual(PATHS.map(() => undefined))
})

it.each([
  { what: 'lacks a byte', bytes: -1, extraFiles: [] },
  { what: 'has a byte too many', bytes: 1, extraFiles: [] },
  { what: 'has more files than were asked for', bytes: 0, extraFiles: [null] },
])('fails if the reply of the peer $what', async ({ bytes, extraFiles }) => {
  const port = mesh.port('ada')
  const call = port.call.bind(port)
  vi.spyOn(port, 'call').mockImplementation(async (...request) => {
    const { head, body } = await call(...request)
    const sent = await bytesOf(body)
    const files = [...fileGetSmall.reply.parse(head).files, ...extraFiles]
    return { head: { files }, body: bodyOf(Buffer.concat([sent], sent.length + bytes)) }
  })
  await expect(gather(FileClient.readSmall(new FileClient(port), PATHS))).rejects.toMatchObject({
    code: 'BAD_MESSAGE',
  })
})
