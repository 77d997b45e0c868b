import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { pack } from '../../../../src/base/index.ts'
import type { FileClient } from '../../../../src/dht/index.ts'
import { DhtMesh } from '../../../support/dht/dht-mesh.ts'

const OVERWRITE = { overwrite: true }
let mesh: DhtMesh
let fs: FileClient

beforeEach(async () => {
  mesh = await DhtMesh.start(['ada'])
  fs = mesh.client('ada')
  await fs.put('/a/f', 'new', { parents: true })
  await fs.put('/b/f', 'old', { parents: true })
  await fs.mkdir('/empty')
})
afterEach(async () => mesh[Symbol.asyncDispose]())

test('a file replaces another in one log entry; the trash and snapshots keep the old one', async () => {
  await fs.createSnapshot('/b', 's')
  const entries = mesh.applied.length
  expect(await fs.rename('/a/f', '/b/f', OVERWRITE)).toMatchObject({ path: '/b/f' })
  expect(mesh.applied.length).toBe(entries + 1)
  await fs.undelete('/b/f', { to: '/back' })
  const contents = await Promise.all(['/b/f', '/b/.snapshot/s/f', '/back'].map(path => text(fs.get(path))))
  expect(contents).toEqual(['new', 'old', 'old'])
  expect(await fs.ls('/a')).toEqual([])
})

test('a directory replaces an empty one, and does not move into it', async () => {
  await fs.rename('/a', '/empty', OVERWRITE)
  expect(await text(fs.get('/empty/f'))).toBe('new')
})

test('the quota check of an overwriting rename subtracts the replaced file', async () => {
  await fs.setQuota('/b', { names: 2, bytes: 9 })
  await fs.rename('/a/f', '/b/f', OVERWRITE)
  await fs.put('/a/f', 'longer')
  await expect(fs.rename('/a/f', '/b/f', OVERWRITE)).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  expect(await text(fs.get('/b/f'))).toBe('new')
})

test.each([
  ['/a/f', '/b/f', false, 'ALREADY_EXISTS'],
  ['/a/f', '/empty', false, 'ALREADY_EXISTS'],
  ['/a/f', '/empty', true, 'IS_A_DIRECTORY'],
  ['/a', '/b/f', true, 'NOT_A_DIRECTORY'],
  ['/a', '/b', true, 'DIRECTORY_NOT_EMPTY'],
  ['/a', '/empty', true, 'HAS_SNAPSHOTS'],
  ['/b', '/empty', true, 'HAS_SNAPSHOTS'],
  ['/a', '/a/f', true, 'INVALID_PATH'],
  ['/a/f', '/', true, 'INVALID_PATH'],
  ['/none', '/b/f', true, 'NOT_FOUND'],
  ['/a/f', '/none/f', true, 'NOT_FOUND'],
])(
  'renaming %s to %s with overwrite %s fails with %s and changes nothing',
  async (from, to, overwrite, code) => {
    if (code === 'HAS_SNAPSHOTS') await fs.createSnapshot(from === '/a' ? from : to, 's')
    const listing = () => pack(['/', '/a', '/b'].map(path => mesh.namespace.list(path)))
    const before = listing()
    await expect(fs.rename(from, to, { overwrite })).rejects.toMatchObject({ code })
    expect(listing()).toEqual(before)
  },
)
