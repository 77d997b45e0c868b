import { expect, test } from 'vitest'
import { ShoalError, type ErrorCode } from '../../../../src/base/index.ts'
import {
  FileClient,
  namespaceMkdir,
  namespaceRm,
  namespaceStat,
  namespaceTouch,
} from '../../../../src/dht/index.ts'
import { listingAhead } from '../../../../src/node/files/listing-ahead.ts'
import { makeDirectories } from '../../../../src/node/files/make-directories.ts'
import { expandPattern, walkTree } from '../../../../src/node/files/tree.ts'
import { DhtMesh } from '../../../support/dht/dht-mesh.ts'

const pathsOf = (length: number, prefix = '/'): { path: string }[] =>
  Array.from({ length }, (_, at) => ({ path: `${prefix}f${String(at).padStart(3, '0')}` }))

/** A client that records the names of its requests. `after` may throw instead of a reply. */
function watched(mesh: DhtMesh, hooks: { after?: () => void } = {}) {
  const port = mesh.port('ada')
  const sent: string[] = []
  const fs = new FileClient({
    async call(type, head, options) {
      sent.push(type.name)
      const reply = await port.call(type, head, options)
      hooks.after?.()
      return reply
    },
  })
  return { fs, sent }
}

async function touch(fs: FileClient, paths: { path: string }[]): Promise<void> {
  await Array.fromAsync(FileClient.changeEach(fs, namespaceTouch, paths, {}))
}

test('a hundred changes share a log entry, and each removal has its own place in the trash', async () => {
  await using mesh = await DhtMesh.start(['ada'])
  const { fs, sent } = watched(mesh)
  await touch(fs, pathsOf(250))
  const entries = mesh.applied.length
  const removed = await Array.fromAsync(FileClient.changeEach(fs, namespaceRm, pathsOf(250), {}))
  expect([mesh.applied.length - entries, sent.length]).toEqual([3, 6])
  expect((await fs.trash()).map(({ path, trashPath }) => [path, trashPath])).toEqual(
    removed.map(([{ path }, { trash }]) => [path, trash]),
  )
  await fs.undelete('/f123')
  expect(await expandPattern(fs, '/f*')).toMatchObject([{ path: '/f123' }])
  mesh.namespace.assertInvariants()
})

test.each<[string, ErrorCode]>([
  ['/missing', 'NOT_FOUND'],
  [`/${'x'.repeat(9_000)}`, 'BAD_MESSAGE'],
])('the changes before a failure are made, and none after it (%#)', async (path, code) => {
  await using mesh = await DhtMesh.start(['ada'])
  const { fs } = watched(mesh)
  await touch(fs, pathsOf(4))
  const done: string[] = []
  const removing = FileClient.changeEach(fs, namespaceRm, pathsOf(4).toSpliced(2, 0, { path }), {})
  await expect(Array.fromAsync(removing, ([each]) => done.push(each.path))).rejects.toMatchObject({ code })
  expect(done).toEqual(['/f000', '/f001'])
  expect((await expandPattern(fs, '/f*')).map(each => each.path)).toEqual(['/f002', '/f003'])
})

test('ignored errors end neither a batch of changes nor one of reads', async () => {
  await using mesh = await DhtMesh.start(['ada'])
  const { fs, sent } = watched(mesh)
  await touch(fs, [{ path: '/f001' }, { path: '/f003' }])
  const options = { ignored: ['NOT_FOUND'], consistency: 'stale' } as const
  const found = await Array.fromAsync(FileClient.askEach(fs, namespaceStat, pathsOf(5), options))
  const removed = await Array.fromAsync(FileClient.changeEach(fs, namespaceRm, pathsOf(5), options))
  expect(found.map(([, { path, asOf }]) => [path, asOf !== undefined])).toEqual([
    ['/f001', true],
    ['/f003', true],
  ])
  expect(removed.map(([{ path }]) => path)).toEqual(['/f001', '/f003'])
  expect(sent).toHaveLength(3)
})

test('a batch whose reply is lost takes effect once', async () => {
  await using mesh = await DhtMesh.start(['ada'])
  const { fs, sent } = watched(mesh, {
    after() {
      if (sent.length === 1) throw new ShoalError('CONNECTION_LOST', { peer: 'ada' })
    },
  })
  const made = await Array.fromAsync(FileClient.changeEach(fs, namespaceMkdir, pathsOf(3), {}))
  expect(made.map(([, { created }]) => created)).toEqual([true, true, true])
  expect(sent).toHaveLength(2)
})

test('long paths make smaller batches', async () => {
  await using mesh = await DhtMesh.start(['ada'])
  const { fs, sent } = watched(mesh)
  const paths = pathsOf(40, `${`/${'é'.repeat(120)}`.repeat(16)}/`).map(({ path }) => path)
  await makeDirectories(fs, paths, {})
  expect(sent).toHaveLength(3)
  expect(await fs.stat(paths.at(-1)!)).toMatchObject({ type: 'directory' })
})

test('a directory that cannot be made is reported, and the others are made', async () => {
  await using mesh = await DhtMesh.start(['ada'])
  const { fs } = watched(mesh)
  await fs.touch('/b')
  const failed: number[] = []
  await makeDirectories(fs, ['/a', '/b/x', '/c/x', '/b', '/d'], { onFailed: index => failed.push(index) })
  expect(failed).toEqual([1, 3])
  expect((await Array.fromAsync(walkTree(fs, '/'))).map(({ path }) => path)).toEqual([
    '/a',
    '/b',
    '/c',
    '/c/x',
    '/d',
  ])
})

test('a walk lists many small directories with few requests, and finds the same entries', async () => {
  await using mesh = await DhtMesh.start(['ada'])
  const { fs, sent } = watched(mesh)
  await makeDirectories(
    fs,
    pathsOf(120, '/d/').map(({ path }) => path),
    {},
  )
  await touch(fs, [
    ...pathsOf(120, '/d/').map(({ path }) => ({ path: `${path}/x` })),
    ...pathsOf(1_001, '/d/f050/'),
  ])
  const expected = await Array.fromAsync(walkTree(fs, '/d'))
  sent.length = 0
  expect(await Array.fromAsync(walkTree(listingAhead(fs), '/d'))).toEqual(expected)
  expect(sent.length).toBeLessThan(15)
  expect(await expandPattern(listingAhead(fs), '/d/*[1-4]/x*')).toEqual(
    await expandPattern(fs, '/d/*[1-4]/x*'),
  )
})
