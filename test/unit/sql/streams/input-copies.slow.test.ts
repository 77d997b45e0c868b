import { utimes, writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { keepAtMost } from '../../../support/sql/kept-copies.ts'
import { workbook } from '../../../support/sql/workbooks.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

test.each([{ filesMax: 2 }, { bytesMax: 8 }])(
  'datasets of the latest batches outlast their loop and files: %j',
  async bounds => {
    keepAtMost(bounds)
    await using folder = await tempFolder('copies')
    for (const n of [1, 2, 3]) {
      await writeFile(`${folder.path}/${n}.csv`, `n\n${n}\n`)
      await utimes(`${folder.path}/${n}.csv`, n, n)
    }
    await using mesh = createLocal()
    const options = { checkpoint: 'c', maxFiles: 1, cleanSource: 'delete' } as const
    const batches = []
    for await (const { paths } of mesh.newFiles(`file:${folder.path}`, options)) {
      const batch = { lines: mesh.textFile(paths), frame: mesh.read.csv(paths) }
      await Promise.all([batch.lines.count(), batch.frame.count()])
      batches.push(batch)
    }
    expect(await batches[1].lines.collect()).toEqual(['n', '2'])
    expect(await batches[2].frame.collect()).toEqual([{ n: 3n }])
    await expect(batches[0].lines.collect()).rejects.toThrow('create the dataset again')
  },
)

test('a copy beyond the bound lasts until the batches of all loops have ended', async () => {
  keepAtMost({ bytesMax: 0 })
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

test('a converted workbook beyond the bound is freed, and a later query converts it again', async () => {
  keepAtMost({ bytesMax: 0 })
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
