import { mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { constants, createZstdCompress } from 'node:zlib'
import { beforeEach, describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: text => warnings.push(text) })

beforeEach(() => {
  mesh.files.clear()
  warnings.length = 0
})

describe.each(['', 'file:'])('paths with the scheme "%s"', scheme => {
  async function folderWith(...names: string[]): Promise<AsyncDisposable & { path: string }> {
    const folder = await tempFolder('sources')
    for (const path of names.map(name => `${folder.path}/${name}`)) {
      mesh.files.write(path, '{"n":1}\n')
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, '{"n":1}\n')
      utimesSync(path, 1, 1)
    }
    return { path: scheme + folder.path, [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose]() }
  }

  const READERS: Record<string, (paths: string[]) => Promise<number>> = {
    textFile: paths => mesh.textFile(paths).count(),
    binaryFiles: paths => mesh.binaryFiles(paths).count(),
    DataFrame: paths => mesh.read.json(paths).count(),
    SQL: paths => mesh.sql(`from read_json(['${paths.join(`', '`)}'])`).count(),
  }

  test.each(Object.entries(READERS))('%s names hidden data, and each remedy works', async (_, count) => {
    await using folder = await folderWith('a.json', '_b.json', '_more/c.json')
    const { path } = folder
    for (const given of [path, `${path}/**/*.json`]) {
      expect(await count([given])).toBe(1)
      expect(warnings.splice(0)).toEqual([expect.stringMatching(/skipped: \S+_b.json, \S+_more/)])
    }
    expect(await count([path, `${path}/_*`])).toBe(3)
    expect(await count([path, `${path}/_b.json`, `${path}/_more`])).toBe(3)
    expect(await count([`${path}/[!_]*`])).toBe(1)
    expect(warnings).toEqual([])
  })

  test('markers, checksums and unfinished saves are skipped quietly', async () => {
    const names = ['_SUCCESS', '.a.crc', '_a.crc', '_temporary/0/_a', '_started_1', '_metadata', '.git/_a']
    await using folder = await folderWith('a', ...names)
    expect(await mesh.textFile([folder.path, `${folder.path}/**`]).count()).toBe(2)
    expect(warnings).toEqual([])
  })

  test('newFiles names hidden data once, which another loop can read', async () => {
    await using folder = await folderWith('a', '_b', '_SUCCESS')
    const drain = (pattern: string, checkpoint: string): Promise<number[]> =>
      Array.fromAsync(mesh.newFiles(pattern, { checkpoint }), ({ files }) => files.length)
    expect(await drain(folder.path, 'plain')).toEqual([1])
    expect(await drain(`${folder.path}/_b*`, 'hidden')).toEqual([1])
    expect(warnings).toEqual([expect.stringMatching(/skipped: \S+_b\. .*another newFiles/)])
  })

  test.each(['textFile', 'binaryFiles', 'csv'] as const)(
    '%s advises an array for a comma in a name',
    async reader => {
      await using folder = await folderWith('Sales, Europe/a')
      const path = `${folder.path}/Sales, Europe`
      await expect(mesh[reader](path).count()).rejects.toThrow(`pass an array: ["${path}"]`)
      expect(await mesh[reader]([path]).count()).toBe(1)
      await expect(mesh[reader](`${folder.path},/gone`).count()).rejects.not.toThrow('comma')
    },
  )
})

test.each(['a\ud83d', '\ude00a'])(
  'SQL explains the half of an emoji in %j, and both remedies work',
  async text => {
    const whole = [{ chunk: { text: text.toWellFormed() } }]
    const rows = mesh.parallelize([{ chunk: { text } }], 1)
    await rows.saveAsJsonLines('/cut')
    await rows.saveAsParquet('/column')
    for (const sql of [
      `from '/cut'`,
      `from read_json('/cut', columns = {chunk: 'JSON'})`,
      `select chunk->>'text' from '/column'`,
    ])
      await expect(mesh.sql(sql).collect()).rejects.toThrow('toWellFormed()')
    expect(await mesh.jsonLines<object>('/cut').toDF({ nested: true }).collect()).toEqual(whole)
    await mesh.parallelize(whole).saveAsJsonLines('/whole')
    expect(await mesh.read.json('/whole').collect()).toEqual(whole)
  },
)

test('a zstd window above 128 MiB is named, and does not count as damage', async () => {
  for (const windowLog of [27, 28]) {
    const zstd = createZstdCompress({ params: { [constants.ZSTD_c_windowLog]: windowLog } })
    // With two writes, the frame does not know its size, and keeps the whole window.
    zstd.write('{"n":1}\n')
    zstd.end('{"n":2}\n')
    mesh.files.write(`/${windowLog}.jsonl.zst`, Buffer.concat(await zstd.toArray()))
  }
  expect(await mesh.jsonLines('/27.jsonl.zst').count()).toBe(2)
  const path = '/28.jsonl.zst'
  for (const rows of [mesh.jsonLines(path, { ignoreCorruptFiles: true }), mesh.read.json(path)])
    await expect(rows.count()).rejects.toThrow('zstd -dc --long=31')
})
