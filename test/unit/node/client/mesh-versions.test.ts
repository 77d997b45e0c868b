import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { meshVersions } from '../../../../src/node/client/mesh-versions.ts'
import { FileSystem } from '../../../../src/node/files/file-system.ts'
import { DhtMesh } from '../../../support/dht/dht-mesh.ts'

let mesh: DhtMesh
let fs: FileSystem
beforeAll(async () => {
  mesh = await DhtMesh.start(['ada'], { recordMs: 0 })
  fs = new FileSystem(mesh.port('ada'), {})
})
afterEach(() => void vi.restoreAllMocks())
afterAll(async () => mesh[Symbol.asyncDispose]())

async function put(path: string, text: string, options = {}): Promise<void> {
  await fs.put(path, text, { parents: true, overwrite: true, ...options })
}

async function listed(pattern: string): Promise<string[]> {
  return (await meshVersions(fs).list(pattern, {})).map(({ path }) => path).sort()
}

test.each(['/a', '/a/**', '/a/**/*', '/a/**/*.csv'])('%s lists each directory once', async pattern => {
  const paths = ['/a/1.csv', '/a/b/2.csv', '/a/b/c/3.csv']
  for (const path of [...paths, '/a/_4.csv']) await put(path, '1')
  const ls = vi.spyOn(fs, 'ls')
  expect(await listed(pattern)).toEqual(paths)
  expect(ls.mock.calls.map(([path]) => path)).toEqual(['/a', '/a/b', '/a/b/c'])
})

test('the trash, internal directories and missing paths have no files', async () => {
  for (const path of ['/gone.txt', '/.jobs/x.txt']) await put(path, '1')
  await fs.rm('/gone.txt')
  for (const pattern of ['/.*/**/*.txt', '/.trash', '/missing', '/missing/*'])
    expect(await listed(pattern)).toEqual([])
})

test('a file is identified without being read, and recognized in other partitions', async () => {
  const [versions, text] = [meshVersions(fs), 'line\n'.repeat(1_000)]
  await put('/big', text, { partitionBytes: 2_048 })
  const get = vi.spyOn(fs, 'get')
  const [known] = await versions.identify(await versions.list('/big', {}), {})
  const isKnown = async () => (await versions.identify([known!], {}))[0]?.digest === known!.digest
  await put('/big', text, { partitionBytes: 2_048 })
  expect([await isKnown(), get.mock.calls.length]).toEqual([true, 0])
  await put('/big', text)
  expect([await isKnown(), get.mock.calls.length]).toEqual([true, 3])
  await put('/big', text.toUpperCase(), { partitionBytes: 1_024 })
  expect(await isKnown()).toBe(false)
  await fs.rm('/big')
  await fs.mkdir('/big')
  expect(await isKnown()).toBe(false)
})
