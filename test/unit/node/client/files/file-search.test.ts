import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { FileClient } from '../../../../../src/dht/index.ts'
import { LOCATE_SMALL_MAX } from '../../../../../src/dht/messages/file-messages.ts'
import { DhtMesh } from '../../../../support/dht/dht-mesh.ts'
import { describe, visibleFiles } from '../../../../../src/node/client/files/file-search.ts'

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

async function find(undividedBlocks: number) {
  const requests: Record<string, number> = {}
  const port = mesh.port('ada')
  const client = new FileClient({
    async call(type, head, options) {
      if (type.name.startsWith('dht.file.')) requests[type.name] = (requests[type.name] ?? 0) + 1
      return await port.call(type, head, options)
    },
  })
  const entries = await visibleFiles(client, '/in', {})
  const { files } = await describe(client, entries, { undividedBlocks, isSampled: false }, {})
  return { files, requests }
}

it('locates small files in batches, and reads no file that will not be split', async () => {
  const { files, requests } = await find(Infinity)
  expect(files).toHaveLength(EMPTY_FILES + 2)
  expect(requests).toEqual({ 'dht.file.locate.small': 2, 'dht.file.locate': 1 })
})

it.each([
  [0, ['/in/large.gz', '/in/small.gz']],
  [1, ['/in/large.gz']],
])('detects the compression of files with more than %i blocks', async (undividedBlocks, paths) => {
  const { files } = await find(undividedBlocks)
  expect(files.filter(({ packed }) => packed).map(({ path }) => path)).toEqual(paths)
})

it('locateSmall skips directories, missing or invalid paths, and large files', async () => {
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
