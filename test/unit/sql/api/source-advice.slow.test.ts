import { mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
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
})
