import { utimes, writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { workbook } from '../../../support/sql/workbooks.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

test('the copy of a local file lasts until the batches of all loops have ended', async () => {
  await using folder = await tempFolder('copies')
  await writeFile(`${folder.path}/a`, 'x')
  await utimes(`${folder.path}/a`, 1, 1)
  await using mesh = createLocal()
  const pattern = `file:${folder.path}`
  const lines = mesh.textFile(pattern)
  for await (const _ of mesh.newFiles(pattern, { checkpoint: 'a' })) {
    await lines.count()
    await Array.fromAsync(mesh.newFiles(pattern, { checkpoint: 'b' }))
    expect(await lines.collect()).toEqual(['x'])
  }
  await expect(lines.collect()).rejects.toThrow('create the dataset again')
  expect(await mesh.textFile(pattern).collect()).toEqual(['x'])
})

test('a converted workbook is freed with its batch, and a later query converts it again', async () => {
  await using mesh = createLocal({ files: { '/in/a.xlsx': workbook([{ rows: [['n'], [1]] }]) } })
  const copies = (): string[] =>
    mesh.files.list('/.sessions').filter(path => /^\/\.sessions\/\d+$/.test(path))
  const read = (): Promise<unknown> => mesh.sql(`from '/in/a.xlsx'`).collect()
  const counts: number[] = []
  for await (const _ of mesh.newFiles('/in', { checkpoint: 'c' })) {
    await read()
    counts.push(copies().length)
  }
  expect([...counts, copies().length]).toEqual([1, 0])
  expect(await read()).toEqual([{ n: 1n }])
})
