import { appendFile, mkdir, rename, rm, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { hasS3, useS3 } from '../../../support/rdd/use-s3.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

type Local = ReturnType<typeof createLocal>

/** Read as patterns, several would match others. */
const NAMES = [
  'a*',
  'ab',
  'a?',
  '[ab]',
  'a',
  '{a,b}',
  'a\\b',
  '%41',
  '#',
  "it's",
  'k=v',
  'a, b',
  'a\nb',
  'é🐟',
  '{',
]

function drain(mesh: Local, pattern: string): Promise<string[]> {
  const batches = Array.fromAsync(mesh.newFiles(pattern, { checkpoint: 'c' }), ({ files }) => files)
  return batches.then(all => all.flat().map(({ path }) => path))
}

/** Each reader must return the number in each file once. */
async function expectExactReads(mesh: Local, pattern: string): Promise<void> {
  const expected = [...NAMES.keys()]
  const sorted = (rows: unknown[]) => rows.map(row => Number((row as { n: unknown }).n)).sort((a, b) => a - b)
  for await (const { paths } of mesh.newFiles(pattern, { checkpoint: 'c' })) {
    expect(sorted(await mesh.jsonLines(paths).collect())).toEqual(expected)
    expect(sorted(await mesh.jsonLines(paths.join()).collect())).toEqual(expected)
    expect(sorted(await mesh.read.json(paths).collect())).toEqual(expected)
    expect(sorted(await mesh.sql('from read_json($1)', { values: [paths] }).collect())).toEqual(expected)
  }
  expect.assertions(4)
}

function contents(folder: string): Record<string, string> {
  return Object.fromEntries(NAMES.map((name, n) => [`${folder}/${name}`, `{"n":${n}}\n`]))
}

test('any name in memory is read exactly', async () => {
  await using mesh = createLocal({ files: contents('/in') })
  await expectExactReads(mesh, '/in')
})

describe('file:', () => {
  async function writeOld(path: string, text: string): Promise<void> {
    await writeFile(path, text)
    await utimes(path, 1, 1)
  }

  test('any name is read exactly', async () => {
    await using temporary = await tempFolder('names')
    const folder = temporary.path
    for (const [path, text] of Object.entries(contents(folder))) await writeOld(path, text)
    await using mesh = createLocal()
    await expectExactReads(mesh, `${pathToFileURL(folder).href}/?*`)
  })

  test('a relative pattern belongs to its working directory, whatever that is named', async () => {
    await using temporary = await tempFolder('relative')
    const folder = join(temporary.path, '[a]')
    await mkdir(folder)
    await writeOld(join(folder, 'x.csv'), '1')
    await using mesh = createLocal()
    const cwd = vi.spyOn(process, 'cwd').mockReturnValue(folder)
    onTestFinished(() => cwd.mockRestore())
    expect(await drain(mesh, 'file:*.csv')).toEqual([pathToFileURL(join(folder, 'x.csv')).href])
    cwd.mockReturnValue('/')
    await expect(drain(mesh, 'file:*.csv')).rejects.toMatchObject({ code: 'CHECKPOINT_INVALID' })
  })

  test('a renamed file stays processed, unless it has other content under the same stamp', async () => {
    await using temporary = await tempFolder('renamed')
    const at = (name: string) => join(temporary.path, name)
    await using mesh = createLocal()
    for (const name of ['a', 'b']) await writeOld(at(name), '1')
    await drain(mesh, `file:${temporary.path}`)
    for (const name of ['a', 'b']) await rename(at(name), at(`${name}.1`))
    await writeOld(at('b.1'), '2')
    expect(await drain(mesh, `file:${temporary.path}`)).toEqual([pathToFileURL(at('b.1')).href])
  })

  test('a file waits while it is written, and is the same after a restore', async () => {
    await using temporary = await tempFolder('written')
    const [folder, warnings] = [temporary.path, [] as string[]]
    const [first, path] = [join(folder, 'a'), join(folder, 'b')]
    await using mesh = createLocal({ onWarning: text => warnings.push(text) })
    await writeOld(first, '1')
    await writeOld(path, '1')
    for await (const _ of mesh.newFiles(`file:${folder}`, { checkpoint: 'c', maxFiles: 1 }))
      await appendFile(path, '2')
    expect(warnings).toEqual([expect.stringMatching(/is being written.*\/b$/)])
    expect(await drain(mesh, `file:${folder}`)).toEqual([pathToFileURL(path).href])
    await rm(path)
    await writeOld(path, '12')
    expect(await drain(mesh, `file:${folder}`)).toEqual([])
    await writeFile(path, '21')
    await expect(drain(mesh, `file:${folder}`)).rejects.toMatchObject({ code: 'SOURCE_CHANGED' })
  })
})

describe.runIf(hasS3)('S3', () => {
  const s3 = useS3()

  test('any name is read exactly', async () => {
    await using mesh = createLocal()
    await expectExactReads(mesh, `${await s3.bucket(contents('in'))}/in/*`)
  })

  test('the parts of a save wait for its _SUCCESS, and those of other programs do not', async () => {
    const bucket = await s3.bucket({ 'other/part-00000': '1' })
    await using mesh = createLocal({ onWarning: () => undefined })
    let during: string[] = []
    s3.fault = async ({ method, url }) => {
      if (method === 'PUT' && url.includes('_SUCCESS')) during = await drain(mesh, bucket)
      return undefined
    }
    await mesh.parallelize(['a'], 1).saveAsTextFile(`${bucket}/saved`)
    expect(during).toEqual([`${bucket}/other/part-00000`])
    expect(await drain(mesh, bucket)).toEqual([`${bucket}/saved/part-00000`])
    await s3.put(`${bucket}/other/part-00000`, '1')
    expect(await drain(mesh, bucket)).toEqual([])
    await s3.put(`${bucket}/other/part-00000`, '2')
    await expect(drain(mesh, bucket)).rejects.toMatchObject({ code: 'SOURCE_CHANGED' })
  })

  test('an empty bucket has no files, but a failed listing is an error', async () => {
    const [bucket, warnings] = [await s3.bucket(), [] as string[]]
    await using mesh = createLocal({ onWarning: text => warnings.push(text) })
    expect([await drain(mesh, `${bucket}/*`), warnings]).toEqual([[], []])
    s3.fault = () => 'deny'
    await expect(drain(mesh, `${bucket}/*`)).rejects.toMatchObject({ code: 'REMOTE_FILE' })
  })
})
