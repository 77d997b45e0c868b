import { randomUUID } from 'node:crypto'
import { text as textOf } from 'node:stream/consumers'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { FileClient } from '../../../../../src/dht/client.ts'
import { meshVersions } from '../../../../../src/node/client/files/mesh-versions.ts'
import { FileSystem } from '../../../../../src/node/files/file-system.ts'
import { DhtMesh } from '../../../../support/dht/dht-mesh.ts'
import { stored, testUnchangedFiles, type TestStorage } from '../../../../support/rdd/unchanged-files.ts'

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

function inMesh(): TestStorage {
  const directory = randomUUID()
  return {
    versions: meshVersions(fs),
    pathOf: name => `/${directory}/${name}`,
    put,
    get: path => textOf(fs.get(path)),
  }
}

testUnchangedFiles(async () => inMesh())

test('a removed file is in the trash', async () => {
  const file = await stored(inMesh(), 'a', 'one')
  await meshVersions(fs).removeUnchanged(file, {})
  await fs.undelete(file.path)
  expect(await textOf(fs.get(file.path))).toBe('one')
})

test.each<[string, string, (path: string) => unknown]>([
  ['a replacement', 'changed', path => put(path, 'two')],
  ['an append', 'changed', path => fs.append(path, 'more')],
  ['an open append', 'changed', path => mesh.apply({ type: 'begin-append', path, leaseMs: 60_000 })],
  ['a new target', 'taken', path => put(`${path}-moved`, 'two')],
])('the log notices %s after the check of the client', async (_, outcome, interfere) => {
  const file = await stored(inMesh(), 'a', 'one')
  vi.spyOn(FileClient, 'moveUnchanged').mockImplementationOnce(async (...given) => {
    await interfere(file.path)
    return await FileClient.moveUnchanged(...given)
  })
  expect(await meshVersions(fs).moveUnchanged(file, `${file.path}-moved`, {})).toBe(outcome)
  expect(await listed(file.path)).toEqual([file.path])
})
