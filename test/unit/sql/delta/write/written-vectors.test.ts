import { afterEach, expect, test, vi } from 'vitest'
import { ShoalError } from '../../../../../src/base/errors.ts'
import { vectorPath } from '../../../../../src/sql/delta/log/deletion-vectors.ts'
import { DAY_MS } from '../../../../../src/sql/delta/log/retention.ts'
import { T, useLocalTable } from '../../../../support/sql/local-table.ts'

const { mesh, rows, latest, atPublish } = useLocalTable()
const { files } = mesh
afterEach(() => vi.useRealTimers())

const create = (query = 'from range(10) r(id)') =>
  mesh.execute(`create table t tblproperties (delta.enableDeletionVectors = true) as ${query}`)
const storedVectors = () => files.list(T).filter(path => path.endsWith('.bin'))
const markedFile = async () => (await latest()).files.values().find(add => add.deletionVector !== undefined)!
const passTwoDays = () => vi.setSystemTime(Date.now() + 2 * DAY_MS)

test('a file with a vector keeps the digits of its bounds', async () => {
  await create('select 9007199254740993 - i as id from range(10) r(i)')
  await mesh.execute('delete from t where id = 9007199254740990')
  expect((await markedFile()).stats).toContain('"maxValues":{"id":9007199254740993}')
})

test(`a vector lies in the table's root and has no prefix, as Trino requires`, async () => {
  await create()
  await mesh.execute('update t set id = -id where id = 3')
  const add = await markedFile()
  expect(add.deletionVector).toMatchObject({ storageType: 'u', offset: 1, cardinality: 1 })
  expect(add.deletionVector!.pathOrInlineDv).toHaveLength(20)
  expect(vectorPath(add)).toMatch(/^deletion_vector_[\da-f-]{36}\.bin$/)
  expect(storedVectors()).toEqual([`${T}/${vectorPath(add)}`])
})

test('a write that fails removes its vector, and one that repeats a rename keeps it', async () => {
  await create()
  atPublish(() => Promise.reject(new Error('refused')))
  await expect(mesh.execute('delete from t where id = 3')).rejects.toThrow('refused')
  expect(storedVectors()).toEqual([])

  const rename = files.store.rename.bind(files.store)
  vi.spyOn(files.store, 'rename').mockImplementation(async (from, to, options) => {
    await rename(from, to, options)
    if (to.endsWith('.bin')) throw new ShoalError('TIMEOUT', { what: 'a rename', timeoutMs: 1 })
  })
  await mesh.execute('delete from t where id = 3')
  expect(await rows('select count(*) from t')).toEqual([[9]])
})

test('VACUUM spares the vector of a pending commit, even one that was written long ago', async () => {
  await create()
  const put = files.store.put.bind(files.store)
  vi.spyOn(files.store, 'put').mockImplementation((path, ...rest) => {
    if (path.endsWith('_commit.json')) passTwoDays()
    return put(path, ...rest)
  })
  atPublish(async publish => {
    await mesh.execute('vacuum t retain 0 hours')
    await publish()
  })
  await mesh.execute('delete from t where id = 3')
  expect(await rows('select count(*) from t where id > 0')).toEqual([[8]])
})

test('VACUUM removes the vector of an abandoned write, which then cannot commit', async () => {
  await create()
  atPublish(async publish => {
    expect(storedVectors()).toHaveLength(1)
    passTwoDays()
    await mesh.execute('vacuum t retain 0 hours')
    expect(storedVectors()).toEqual([])
    await publish()
  })
  expect(await mesh.execute('delete from t where id = 3')).toMatchObject({ rowCount: 1, version: 1 })
  expect(storedVectors()).toEqual([`${T}/${vectorPath(await markedFile())}`])
})

test('RESTORE brings back an earlier vector, and VACUUM then removes the later one', async () => {
  await create()
  await mesh.execute('delete from t where id = 3')
  const first = storedVectors()
  await mesh.execute('delete from t where id = 4; restore t version as of 1; vacuum t retain 0 hours')
  expect(storedVectors()).toEqual(first)
  expect(await rows('from t where id in (3, 4)')).toEqual([[4]])
})
