import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/node/local/create-local.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

describe.each([
  ['jsonLines', 'read_json', 'jsonl', (name, value) => `{"${name}":"${value}","other":"x"}\n`, {}],
  ['csv', 'read_csv', 'csv', (name, value) => `${name},other\n${value},x\n`, { header: true }],
])('%s() with { filename }', (method, reader, suffix, fileOf, given) => {
  const files = {
    [`/in/day=1/a b.${suffix}`]: fileOf('id', 'a'),
    [`/in/day=1/b.${suffix}`]: fileOf('id', 'b'),
    [`/in/day=2/c.${suffix}.gz`]: gzipSync(fileOf('id', 'c')),
    [`/own.${suffix}`]: fileOf('filename', 'd'),
  }
  const paths = Object.keys(files).slice(0, 3)

  test('gives the paths that SQL gives, also of compressed and local files', async () => {
    await using local = createLocal({ files })
    await using folder = await tempFolder('filename')
    await writeFile(join(folder.path, `e f.${suffix}`), fileOf('id', 'e'))
    for (const pattern of ['/in/*/*', `file:${folder.path}/*`]) {
      const query = `select id, other, filename from ${reader}('${pattern}', filename = true) order by id`
      const rows = local[method](pattern, { ...given, filename: true, folderColumns: false })
      expect(await rows.collect()).toEqual(await local.sql(query).collect())
    }
  })

  test('works with pruned fields, filters, folder columns and dropped records', async () => {
    await using local = createLocal({ files })
    for (const more of [{}, { mode: 'dropMalformed' }]) {
      const rows = local[method]('/in', { ...given, ...more, filename: 'path', folderColumns: true })
      expect(await rows.map(row => row.path).collect()).toEqual(paths)
      expect(await rows.map(row => row.id).collect()).toEqual(['a', 'b', 'c'])
      const chosen = rows.filter(row => row.day === '1' && row.path > '/in/day=1/az')
      expect(await chosen.map(row => row.id).collect()).toEqual(['b'])
    }
  })

  test('names a column that is already there, even if the job does not read it', async () => {
    await using local = createLocal({ files })
    const own = local[method](`/own.${suffix}`, { ...given, filename: true })
    await expect(own.map(row => row.other).collect()).rejects.toThrow(/own\..*a column "filename" of its own/)
    const folder = local[method]('/in', { ...given, filename: 'day', folderColumns: true })
    await expect(folder.count()).rejects.toThrow('a column "day" of its own')
    for (const filename of ['', '__proto__', 1, null])
      expect(() => local[method]('/in', { ...given, filename })).toThrow('filename is true, or the name')
  })
})

test('{ filename } is refused for rows that are not objects', async () => {
  await using local = createLocal({ files: { '/a': '[1]\n' } })
  expect(() => local.csv('/a', { filename: true })).toThrow('filename needs names of columns')
  await expect(local.jsonLines('/a', { filename: true }).collect()).rejects.toThrow('{ filename } cannot add')
})
