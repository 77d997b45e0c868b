import { appendFile, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readLocal, targetIn, writeLocal } from '../../../../../src/node/files/local/local-file.ts'
import { tempFolder } from '../../../../support/temp-folder.ts'

async function* pieces(...texts: (string | Error)[]): AsyncGenerator<Uint8Array, void> {
  for (const text of texts) {
    if (text instanceof Error) throw text
    yield Buffer.from(text)
  }
}

test('writeLocal writes a complete file, or leaves nothing behind', async () => {
  await using folder = await tempFolder('local')
  const path = join(folder.path, 'out.txt')
  await expect(writeLocal(path, pieces('a', new Error('lost')), { overwrite: false })).rejects.toThrow('lost')
  expect(await readdir(folder.path)).toEqual([])
  expect(await writeLocal(path, pieces('ab', 'c'), { overwrite: false })).toBe(3)
  expect(await readFile(path, 'utf8')).toBe('abc')
})

test('an existing file is replaced only with overwrite', async () => {
  await using folder = await tempFolder('local')
  const path = join(folder.path, 'out.txt')
  await writeFile(path, 'old')
  const refused = writeLocal(path, pieces('new'), { overwrite: false })
  await expect(refused).rejects.toMatchObject({ code: 'LOCAL_FILE', details: { path } })
  await expect(writeLocal(path, pieces(new Error('lost')), { overwrite: true })).rejects.toThrow('lost')
  expect(await readFile(path, 'utf8')).toBe('old')
  await writeLocal(path, pieces('new'), { overwrite: true })
  expect(await readFile(path, 'utf8')).toBe('new')
  expect(await readdir(folder.path)).toEqual(['out.txt'])
})

test('an unreadable or unwritable path fails with LOCAL_FILE and the reason', async () => {
  await using folder = await tempFolder('local')
  const missing = join(folder.path, 'no', 'such')
  await expect(readLocal(missing)).rejects.toMatchObject({
    code: 'LOCAL_FILE',
    message: `cannot read the local file ${missing}: no such file or folder`,
  })
  await expect(readLocal(folder.path)).rejects.toThrow(/it is a directory/)
  await expect(writeLocal(missing, pieces('x'), { overwrite: false })).rejects.toMatchObject({
    code: 'LOCAL_FILE',
  })
})

test('targetIn appends the file name if the target is a folder', async () => {
  await using folder = await tempFolder('local')
  await mkdir(join(folder.path, 'sub'))
  expect(await targetIn(join(folder.path, 'sub'), 'x.txt')).toBe(join(folder.path, 'sub', 'x.txt'))
  expect(await targetIn(join(folder.path, 'y.txt'), 'x.txt')).toBe(join(folder.path, 'y.txt'))
})

test('readLocal fails if the file is rewritten during the read, and ignores appended bytes', async () => {
  await using folder = await tempFolder('local')
  const path = join(folder.path, 'log')
  const text = 'x'.repeat(2_500_000)
  const read = async (change: () => Promise<void>) => {
    await writeFile(path, text)
    let bytes = 0
    for await (const chunk of (await readLocal(path)).bytes) {
      if (bytes === 0) await change()
      bytes += chunk.length
    }
    return bytes
  }
  expect(await read(() => appendFile(path, 'more'))).toBe(text.length)
  await expect(read(() => writeFile(path, 'short'))).rejects.toThrow('changed while it was read')
})
