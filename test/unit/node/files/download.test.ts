import { existsSync } from 'node:fs'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { FileClient, SMALL_BLOCK_BYTES } from '../../../../src/dht/index.ts'
import { downloadFiles, downloadTree } from '../../../../src/node/files/download.ts'
import { DhtMesh } from '../../../support/dht/dht-mesh.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const FILES = { a: 'first', b: '', c: 'x'.repeat(SMALL_BLOCK_BYTES + 1), d: 'fourth', e: 'fifth' }
let mesh: DhtMesh

beforeAll(async () => {
  mesh = await DhtMesh.start(['ada'])
  const files = mesh.client('ada')
  for (const [name, text] of Object.entries(FILES)) await files.put(`/in/${name}`, text, { parents: true })
})

afterAll(() => mesh[Symbol.asyncDispose]())

function client(): { files: FileClient; reads: string[] } {
  const port = mesh.port('ada')
  const reads: string[] = []
  const files = new FileClient({
    async call(type, head, options) {
      if (type.name.startsWith('dht.file.get')) reads.push(type.name)
      return await port.call(type, head, options)
    },
  })
  return { files, reads }
}

async function contentOf(folder: string): Promise<Record<string, string>> {
  const content: Record<string, string> = {}
  for (const name of await readdir(folder)) content[name] = await readFile(join(folder, name), 'utf8')
  return content
}

it('fetches the small files of a folder with one request, and counts their bytes', async () => {
  await using folder = await tempFolder('download')
  const { files, reads } = client()
  let bytes = 0
  await downloadTree(files, '/in', folder.path, { onBytes: more => (bytes += more) })
  expect(await contentOf(folder.path)).toEqual(FILES)
  expect(reads.toSorted()).toEqual(['dht.file.get', 'dht.file.get.small'])
  expect(bytes).toBe(Object.values(FILES).join('').length)
})

it('replaces a local file only with overwrite, and leaves no temporary file', async () => {
  await using folder = await tempFolder('download')
  await writeFile(join(folder.path, 'd'), 'mine')
  const failed: unknown[] = []
  await downloadTree(client().files, '/in', folder.path, {
    onFailed: (path, error) => failed.push([path, error]),
  })
  expect(failed).toMatchObject([['/in/d', { code: 'LOCAL_FILE' }]])
  expect(await contentOf(folder.path)).toEqual({ ...FILES, d: 'mine' })
  await downloadTree(client().files, '/in', folder.path, { overwrite: true })
  expect(await contentOf(folder.path)).toEqual(FILES)
})

it('leaves no .part file of an interrupted attempt after resuming', async () => {
  await using folder = await tempFolder('download')
  await writeFile(
    join(folder.path, `a.${mesh.namespace.stat('/in/a').fileId!.slice(0, 8)}.part`),
    'wrong bytes',
  )
  await downloadTree(client().files, '/in', folder.path, { resume: true })
  expect(await contentOf(folder.path)).toEqual(FILES)
})

it('skips identical files when resuming, and fails on files that differ', async () => {
  await using folder = await tempFolder('download')
  await downloadTree(client().files, '/in', folder.path)
  await writeFile(join(folder.path, 'd'), 'FOURTH')
  const outcomes: Record<string, unknown> = {}
  await downloadTree(client().files, '/in', folder.path, {
    resume: true,
    onFile: ({ path, unchanged }) => (outcomes[path] = unchanged),
    onFailed: path => (outcomes[path] = 'failed'),
  })
  expect(outcomes).toEqual({ '/in/a': true, '/in/b': true, '/in/c': true, '/in/d': 'failed', '/in/e': true })
})

it('downloads in order with parallel: 1, and reports a file deleted since the listing', async () => {
  await using folder = await tempFolder('download')
  const sizes = { a: 5, gone: 1, c: FILES.c.length, d: 6, e: 5 }
  const wanted = Object.entries(sizes).map(([name, sizeBytes]) => ({
    path: `/in/${name}`,
    sizeBytes,
    local: join(folder.path, name),
  }))
  const events: unknown[] = []
  await downloadFiles(client().files, wanted, {
    parallel: 1,
    onFile: ({ path }) => events.push(path),
    onFailed: (_, error) => events.push(error),
  })
  expect(events).toMatchObject(['/in/a', { code: 'NOT_FOUND' }, '/in/c', '/in/d', '/in/e'])
})

it.each([
  ['case', 'DE', 'de'],
  ['normal form', 'e\u0301', '\u00e9'],
])(
  'reports names that differ only in %s if the disk ignores that, and else copies both',
  async (what, first, second) => {
    await using folder = await tempFolder('download')
    await writeFile(join(folder.path, first), '')
    const isFolding = existsSync(join(folder.path, second))
    const { files } = client()
    for (const name of [first, second]) await files.put(`/${what}/${name}/part`, name, { parents: true })
    const copy = join(folder.path, 'copy')
    const failed: string[] = []
    await downloadTree(files, `/${what}`, copy, { overwrite: true, onFailed: path => failed.push(path) })
    const copied = isFolding ? [first] : [first, second]
    expect(failed).toEqual(isFolding ? [`/${what}/${second}`] : [])
    expect(await readdir(copy)).toHaveLength(copied.length)
    for (const name of copied) expect(await contentOf(join(copy, name))).toEqual({ part: name })
  },
)
