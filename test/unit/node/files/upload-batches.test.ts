import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { asBlockId, asPeerId, bodyOf, ShoalError } from '../../../../src/base/index.ts'
import type { FileClientPort } from '../../../../src/dht/file-client/file-requests.ts'
import { blockWriteMany, filePutMany } from '../../../../src/dht/index.ts'
import { FileSystem } from '../../../../src/node/files/file-system.ts'
import type { TreeUploadOptions } from '../../../../src/node/files/upload-tree.ts'
import { bytesOf, DhtMesh } from '../../../support/dht/dht-mesh.ts'

const CONTENTS = new Map([
  ...Array.from({ length: 20 }, (_, at): [string, string] => [`f${at}.csv`, `a,b\n${at},${at}\n`]),
  ['empty', ''],
  ['sub/full', 'x'.repeat(65_536)],
])
const BLOCKS = CONTENTS.size - 1

let local: string
beforeAll(async () => {
  local = await mkdtemp(join(tmpdir(), 'shoal-batches-'))
  await mkdir(join(local, 'sub'))
  for (const [name, content] of CONTENTS) await writeFile(join(local, name), content)
})
afterAll(() => rm(local, { recursive: true }))

let mesh: DhtMesh
let files: FileSystem
/** Names of the client's requests that put something. */
let puts: string[]
let afterBatch: (() => void) | undefined
afterEach(() => mesh[Symbol.asyncDispose]())

async function start(names = ['ada', 'bob', 'cyd'], lateReplicaMs = 20_000): Promise<void> {
  mesh = await DhtMesh.start(names, { lateReplicaMs })
  const port = mesh.port('ada')
  puts = []
  afterBatch = undefined
  const call: FileClientPort['call'] = async (type, head, options) => {
    if (type.name.startsWith('dht.file.put')) puts.push(type.name)
    const reply = await port.call(type, head, options)
    if (type.name === filePutMany.name) afterBatch?.()
    return reply
  }
  files = new FileSystem({ call })
}

async function upload(options: TreeUploadOptions = {}) {
  const told = { files: 0, bytes: 0, degraded: 0, failed: [] as unknown[] }
  await files.uploadTree(local, '/', {
    ...options,
    onBytes: bytes => (told.bytes += bytes),
    onFile: ({ degraded = 0 }) => {
      told.files++
      told.degraded += degraded
    },
    onFailed: (_, error) => told.failed.push(error),
  })
  return told
}

const root = (): string => `/${local.split('/').at(-1)}`
const entries = (): string[] => mesh.applied.flatMap(({ type }) => (type.includes('file') ? [type] : []))
const stored = (): number[] => [...mesh.peers.values()].map(({ store }) => store.list().length)
const ALL = {
  files: CONTENTS.size,
  bytes: [...CONTENTS.values()].join('').length,
  degraded: 0,
  failed: [],
}

async function expectContents(under = root()): Promise<void> {
  for (const [name, content] of CONTENTS)
    expect(String(await bytesOf(files.get(`${under}/${name}`)))).toBe(content)
}

describe('a folder of small files', () => {
  it('takes one request, one log entry, and one pack on each owner', async () => {
    await start()
    expect(await upload()).toEqual(ALL)
    expect([puts, entries(), stored()]).toEqual([[filePutMany.name], ['put-files'], [BLOCKS, BLOCKS, BLOCKS]])
    expect(mesh.namespace.stat(`${root()}/f0.csv`)).toMatchObject({ format: 'csv', replication: 3 })
    await expectContents()
    const { store, fs } = mesh.peer('bob')
    expect(fs.calls.filter(({ operation }) => operation === 'datasync')).toHaveLength(1)
    mesh.apply({ type: 'rm', path: root(), recursive: true })
    for (const aheadMs of [0, 3_600_000]) {
      mesh.aheadMs += aheadMs
      await mesh.peer('bob').service.collectOrphans()
    }
    expect(await readdir(join(store.pathOf(asBlockId(`${'0'.repeat(32)}-0-0`)), '../../packs'))).toEqual([])
  })

  it('is copied in one batch, each file like its original', async () => {
    await start()
    await upload({ replication: 2, format: 'binary' })
    await files.put(`${root()}/large`, 'y'.repeat(65_537))
    puts.length = 0
    let bytes = 0
    await files.cpTree(root(), '/copy', { onBytes: more => (bytes += more) })
    expect([puts, bytes]).toEqual([[filePutMany.name, 'dht.file.put.once'], ALL.bytes + 65_537])
    expect(mesh.namespace.stat('/copy/f0.csv')).toMatchObject({ format: 'binary', replication: 2 })
    await expectContents('/copy')
    await expect(files.cpTree(root(), '/copy')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
    await files.cpTree(root(), '/copy', { overwrite: true })
  })

  it('has no more files in flight than the parallel option allows', async () => {
    await start()
    expect(await upload({ parallel: 11 })).toEqual(ALL)
    expect(entries()).toEqual(['put-files', 'put-files'])
  })

  it('reports each rejected file, and stores the others', async () => {
    await start()
    await files.put(`${root()}/f3.csv`, 'old', { parents: true })
    await files.mkdir(`${root()}/f4.csv`)
    mesh.apply({ type: 'set-quota', path: root(), bytes: 10_000 })
    await expect(upload()).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
    mesh.apply({ type: 'set-quota', path: root(), bytes: null })
    puts.length = 0
    const { files: count, failed } = await upload({ resume: true })
    expect(count).toBe(CONTENTS.size - 2)
    expect(failed).toHaveLength(2)
    for (const code of ['ALREADY_EXISTS', 'IS_A_DIRECTORY'])
      expect(failed).toContainEqual(expect.objectContaining({ code }))
    // Existing files are not sent again.
    expect(puts).toEqual([filePutMany.name, 'dht.file.put'])
    await files.rm(`${root()}/f4.csv`, { recursive: true })
    expect(await upload({ overwrite: true })).toEqual(ALL)
    await expectContents()
  })

  it('is stored completely even if the reply to its batch is lost', async () => {
    await start()
    afterBatch = () => {
      throw new ShoalError('CONNECTION_LOST', { peer: 'ada' })
    }
    expect(await upload()).toEqual(ALL)
    await expectContents()
  })

  it('is stored despite a dead owner, but not acknowledged with only one replica', async () => {
    await start()
    mesh.kill('cyd', { noticed: false })
    expect(await upload()).toEqual({ ...ALL, degraded: BLOCKS })
    const { holders } = mesh.namespace.blocksOf(`${root()}/f0.csv`)[0]!
    expect(holders.toSorted()).toEqual(['ada', 'bob'])
    mesh.peer('bob').fs.fail('ENOSPC', operation => operation === 'datasync')
    const batch = ['a', 'b', 'c', 'd'].map(name => ({
      path: `/${name}`,
      content: Buffer.from(name),
      options: {},
    }))
    expect(await FileSystem.putMany(files, batch, {})).toEqual(['alone', 'alone', 'alone', 'alone'])
    expect(mesh.namespace.exists('/a')).toBe(false)
  })

  it('does not wait for an owner that stalls', async () => {
    await start(undefined, 40)
    mesh.peer('cyd').store.writeMany = () => new Promise(() => {})
    expect(await upload()).toEqual({ ...ALL, degraded: BLOCKS })
  })

  it("is stored on a spare peer when an owner's disk is full", async () => {
    await start(['ada', 'bob', 'cyd', 'dee'])
    mesh.peer('bob').fs.fail('ENOSPC', operation => operation === 'writev')
    expect(await upload()).toEqual(ALL)
    expect(stored()).toEqual([BLOCKS, 0, BLOCKS, BLOCKS])
  })

  it('is rejected when the body length differs from the total size of the files', async () => {
    await start()
    const body = bodyOf(Buffer.from('abc'))
    const blocks = [{ blockId: asBlockId(`${'0'.repeat(32)}-0-000000000001`), bytes: 2 }]
    await expect(
      mesh.port('ada').call(filePutMany, { files: [{ path: '/f', bytes: 4 }] }, { body }),
    ).rejects.toMatchObject({ code: 'BAD_MESSAGE' })
    await expect(
      mesh.peer('ada').transport.call(asPeerId('bob'), blockWriteMany, { blocks }, { body }),
    ).rejects.toMatchObject({ code: 'BAD_MESSAGE' })
  })
})

it('a copy survives the lost reply of a batch, and still replaces no other file', async () => {
  await start()
  for (const path of ['/from/a', '/from/b', '/taken/b']) await files.put(path, path, { parents: true })
  afterBatch = () => {
    throw new ShoalError('CONNECTION_LOST', { peer: 'ada' })
  }
  await files.cpTree('/from', '/to')
  expect(String(await bytesOf(files.get('/to/b')))).toBe('/from/b')
  await expect(files.cpTree('/from', '/taken')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
})
