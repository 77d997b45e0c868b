import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { ShoalError } from '../../../src/base/index.ts'
import { FileClient } from '../../../src/dht/index.ts'
import { LOCATE_SMALL_MAX } from '../../../src/dht/messages/file-messages.ts'
import type { MeshAccess } from '../../../src/node/access/mesh-access.ts'
import { MeshFiles } from '../../../src/node/client/mesh-files.ts'
import { DhtMesh } from '../../support/dht-mesh.ts'

const EMPTY_FILES = LOCATE_SMALL_MAX
const GZIP = gzipSync('some text\n')
let mesh: DhtMesh

beforeAll(async () => {
  mesh = await DhtMesh.start(['ada'])
  const client = mesh.client('ada')
  await client.put('/in/large.gz', GZIP, { parents: true, format: 'binary', partitionBytes: 16 })
  await client.put('/in/small.gz', GZIP, { format: 'binary' })
  for (let i = 0; i < EMPTY_FILES; i++) await client.put(`/in/empty-${i}`, '')
})

afterAll(() => mesh[Symbol.asyncDispose]())

/** @param unknown A message that the peer is too old for. */
function resolver(unknown?: string): { files: MeshFiles; requests: Record<string, number> } {
  const requests: Record<string, number> = {}
  const port = mesh.port('ada')
  const client = new FileClient({
    async call(type, head, options) {
      if (type.name === unknown) throw new ShoalError('UNKNOWN_MESSAGE', { type: unknown })
      if (type.name.startsWith('dht.file.')) requests[type.name] = (requests[type.name] ?? 0) + 1
      return await port.call(type, head, options)
    },
  })
  const unused = (): never => {
    throw new Error('not asked for here')
  }
  const access: MeshAccess = {
    requester: unused,
    callLeader: unused,
    callPeer: unused,
    handle: unused,
    onLeaderChange: unused,
    onReattached: unused,
    // The client then makes the requests that a newer peer makes of itself.
    callAttached: ({ name }) => Promise.reject(new ShoalError('UNKNOWN_MESSAGE', { type: name })),
  }
  const ofSession = { local: unused, keep: unused, newResultPath: unused, discard: unused }
  return { files: new MeshFiles(client, access, 'session', ofSession), requests }
}

it('locates small files in batches, and reads none that stays whole', async () => {
  const { files, requests } = resolver()
  expect(await files.resolveFiles(['/in'], { undividedBlocks: Infinity })).toHaveLength(EMPTY_FILES + 2)
  expect(requests).toEqual({ 'dht.file.locate.small': 2, 'dht.file.locate': 1 })
})

it.each([
  [0, ['/in/large.gz', '/in/small.gz']],
  [1, ['/in/large.gz']],
])('detects the compression of files with more than %i blocks', async (undividedBlocks, paths) => {
  const found = await resolver().files.resolveFiles(['/in'], { undividedBlocks })
  expect(found.filter(({ packed }) => packed).map(({ path }) => path)).toEqual(paths)
})

it('finds the same through a peer of 0.2.0', async () => {
  const old = resolver('dht.file.locate.small')
  expect(await old.files.resolveFiles(['/in'])).toEqual(await resolver().files.resolveFiles(['/in']))
  expect(old.requests['dht.file.locate']).toBe(EMPTY_FILES + 2)
})

it('leaves directories, missing paths and large files to locate', async () => {
  const client = mesh.client('ada')
  const located = await FileClient.locateSmall(client, [
    '/in',
    '/gone',
    'no path',
    '/in/large.gz',
    '/in/small.gz',
  ])
  expect([...located]).toEqual([['/in/small.gz', await client.locate('/in/small.gz')]])
})
