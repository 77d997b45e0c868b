import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { pick, seededRandom } from '../../../../src/base/index.ts'
import { createLocal, ShoalError, type ShoalContext } from '../../../../src/index.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { gather } from '../../../support/gather.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

/** The same suite runs against `createLocal()` and a mesh. */

const cleanup = new AsyncDisposableStack()
const contexts = new Map<string, ShoalContext>()
let folder: string

beforeAll(async () => {
  folder = cleanup.use(await tempFolder('context')).path
  const files = {
    'logs/a.log': 'one\ntwo\n',
    'logs/b c.log.gz': gzipSync('three\n'),
    'logs/_hidden': 'no\n',
    'logs/empty.log': '',
    'sales/day=1/a.csv': 'shop,units\nx,1\ny,2\n',
    'rows.jsonl': '{"n":1}\n{"n":2}\n',
  }
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true })
    await writeFile(join(folder, name), content)
  }
  contexts.set('createLocal()', cleanup.use(createLocal()))
  contexts.set('a mesh', cleanup.use(await InProcessMesh.start(1)).peers[0]!.mesh)
})

afterAll(() => cleanup.disposeAsync())

function codeOf(error: unknown): string {
  if (error instanceof ShoalError) return error.code
  throw error
}

describe.each(['createLocal()', 'a mesh'])('%s', name => {
  let mesh: ShoalContext
  let fs: ShoalContext['fs']
  const names = async (path: string): Promise<string[]> => (await fs.ls(path)).map(entry => entry.name)

  beforeAll(() => {
    mesh = contexts.get(name)!
    fs = mesh.fs
  })

  test('reads file: paths of files, folders and patterns', async () => {
    const lines = (path: string | string[]): Promise<string[]> => mesh.textFile(path).collect()
    await fs.put('/stored.txt', 'zero\n')
    expect(await lines(`file:${folder}/logs`)).toEqual(['one', 'two', 'three'])
    expect(await lines(`file:${relative('.', folder)}/logs/*.log`)).toEqual(['one', 'two'])
    const { href } = pathToFileURL(join(folder, 'logs/b c.log.gz'))
    expect(await lines(['/stored.txt', href])).toEqual(['zero', 'three'])
    expect(await mesh.wholeTextFiles(href).collect()).toEqual([[href, 'three\n']])
    expect(await mesh.jsonLines(`file:${folder}/rows.jsonl`).collect()).toEqual([{ n: 1 }, { n: 2 }])
    expect(
      await mesh.csv(`file:${folder}/sales`, { header: true, folderColumns: true }).first(),
    ).toMatchObject({ shop: 'x', units: '1' })
    expect(await mesh.binaryRecords(`file:${folder}/logs/a.log`, 4).count()).toBe(2)
    expect(await mesh.binaryFiles(`file:${folder}/logs`).count()).toBe(3)
  })

  test('readers refuse a name that is also a glob, and take the spelling of each meaning', async () => {
    for (const directory of ['d[1]', 'd1']) {
      await mkdir(join(folder, directory), { recursive: true })
      await writeFile(join(folder, directory, 'f'), directory)
      await fs.put(`/names/${directory}/f`, directory, { parents: true })
    }
    for (const root of ['/names', `file:${folder}`]) {
      const [asName, asGlob] = [`${root}/d\\[1\\]`, `${root}/d[1]{,}`]
      await expect(mesh.textFile(`${root}/d[1]`).collect()).rejects.toMatchObject({
        code: 'INVALID_PATH',
        message: expect.stringContaining(`'${asName}' for the name, or '${asGlob}' for the glob`),
      })
      expect(await mesh.textFile(`${asName},${asGlob}`).collect()).toEqual(['d[1]', 'd1'])
    }
  })

  test('a new RDD reads a changed local file, and an existing RDD still reads the old version', async () => {
    const path = join(folder, 'changing.txt')
    await writeFile(path, 'old')
    const old = mesh.textFile(`file:${path}`)
    await old.count()
    await writeFile(path, 'newer')
    expect(await old.union(mesh.textFile(`file:${path}`)).collect()).toEqual(['old', 'newer'])
  })

  test('gives helpful errors for a missing file, a local path without file:, and a save to file:', async () => {
    for (const path of ['none', '*.none'])
      expect(await mesh.textFile(`file:${folder}/${path}`).count().catch(codeOf)).toBe('LOCAL_FILE')
    await expect(mesh.textFile(`${folder}/logs`).count()).rejects.toThrow(
      `read it as 'file://${folder}/logs'`,
    )
    await expect(mesh.range(1).saveAsTextFile(`file:${folder}/out`)).rejects.toThrow('fs.downloadTree')
  })

  test('SQL and the other readers read downloaded files and tables', async () => {
    const local = join(folder, name === 'a mesh' ? 'of-mesh' : 'of-local')
    const sales = mesh.sql(
      `select day::int as day, sum(units)::int as n from 'file:${folder}/sales' group by 1`,
    )
    const rows = [{ day: 1, n: 3 }]
    await fs.mkdir('/saved')
    await sales.saveAsParquet('/saved/parquet')
    await sales.saveAsObjectFile('/saved/objects')
    await sales.saveAsTable('/saved/table')
    await fs.downloadTree('/saved', local)
    expect(await mesh.objectFile(`file:${local}/objects`).collect()).toEqual(rows)
    for (const path of [`file:${local}/parquet`, `file:${local}/table`]) {
      expect(await mesh.parquet(path).collect()).toEqual(rows)
      expect(await mesh.sql(`from '${path}'`).collect()).toEqual(rows)
    }
  })

  test('fs writes, appends to and reads files', async () => {
    expect(await fs.put('/f/a.txt', ['1\n', Buffer.from('2\n')], { parents: true })).toMatchObject({
      bytes: 4,
    })
    const { fileId } = await fs.stat('/f/a.txt')
    expect(await fs.append('/f//a.txt', '3\n')).toMatchObject({ fileId, bytes: 6, appended: 2 })
    expect(await text(fs.get('/f/a.txt', { start: -4, end: 4 }))).toBe('2\n')
    expect(Buffer.from(await fs.head('/f/a.txt', 1)).toString()).toBe('1\n')
    expect(Buffer.from(await fs.tail('/f/a.txt', 2)).toString()).toBe('2\n3\n')
    await fs.put('/f/a.txt', gzipSync('packed'), { overwrite: true })
    expect(await text(fs.text('/f/a.txt'))).toBe('packed')
    expect(await text(fs.get('/f/a.txt', { fileId: fileId! })).catch(codeOf)).toBe('NOT_FOUND')
    await expect(fs.put('/f/late', 'x', { signal: AbortSignal.abort('stop') })).rejects.toBe('stop')
    expect(await names('/f')).toEqual(['a.txt'])
  })

  test('fs and jobs see the same files and directories', async () => {
    await fs.mkdir('/j/in/empty', { parents: true })
    expect(await mesh.textFile('/j/in').count()).toBe(0)
    await fs.put('/j/in/a', 'a\n')
    await mesh.textFile('/j/in/', 1).saveAsTextFile('/j/out/')
    expect(await names('/j/out')).toEqual(['_SUCCESS', 'part-00000'])
    expect(await text(fs.get('/j/out/part-00000'))).toBe('a\n')
    expect(await mesh.range(1).saveAsTextFile('/j/in/empty').catch(codeOf)).toBe('ALREADY_EXISTS')
    await mesh.range(1).saveAsTextFile('/j/in/empty', { mode: 'append' })
    expect(await fs.mv('/j/in/a', '/j/out')).toMatchObject({ path: '/j/out/a' })
    expect((await fs.glob('/j/*/a')).map(({ path }) => path)).toEqual(['/j/out/a'])
    expect(await fs.rm('/j/out', { recursive: true })).toMatchObject({
      files: 3,
      directories: 1,
      sizeBytes: 4,
    })
    await fs.rm('/j/in', { recursive: true })
    expect(await fs.stat('/j')).toMatchObject({ type: 'directory', children: 0 })
  })

  test('fs copies files and trees', async () => {
    await fs.uploadTree(join(folder, 'logs'), '/c/logs', { parents: true })
    await fs.upload(join(folder, 'rows.jsonl'), '/c/rows')
    await fs.cpTree('/c/logs', '/c/again')
    await fs.cp('/c/rows', '/c/again/rows')
    const walked = (await gather(fs.walk('/c/again'))).map(entry => entry.name)
    expect(walked).toEqual(['_hidden', 'a.log', 'b c.log.gz', 'empty.log', 'rows'])
    expect(await fs.ls('/c/again', { startAfter: 'a.log', limit: 1 })).toMatchObject([{ name: 'b c.log.gz' }])
    await fs.download('/c/again/a.log', join(folder, 'copy'), { overwrite: true })
    expect(await readFile(join(folder, 'copy'), 'utf8')).toBe('one\ntwo\n')
  })

  test('fs rejects invalid operations with the expected error codes', async () => {
    await fs.put('/e/d/f', 'x', { parents: true })
    const refusals = {
      ALREADY_EXISTS: [() => fs.put('/e/d/f', ''), () => fs.mkdir('/e')],
      NOT_FOUND: [() => fs.put('/e/no/f', ''), () => fs.append('/e/no', ''), () => fs.glob('/e/*.no')],
      NOT_A_DIRECTORY: [() => fs.stat('/e/d/f/g')],
      IS_A_DIRECTORY: [() => text(fs.get('/e'))],
      DIRECTORY_NOT_EMPTY: [() => fs.rm('/e')],
      INVALID_PATH: [() => fs.ls('e'), () => fs.rm('/'), () => fs.mv('/e', '/e/d')],
      BAD_MESSAGE: [() => fs.put('/e/r', '', { replication: 0 })],
    }
    for (const [code, calls] of Object.entries(refusals))
      for (const call of calls) expect(await call().catch(codeOf), String(call)).toBe(code)
  })
})

test('random file operations have the same results on a mesh and in createLocal()', async () => {
  const random = seededRandom(1)
  const paths = ['a', 'b', 'a/a', 'a/b', 'b/a/', 'a/a/a', 'a/b/a'].map(path => `/random/${path}`)
  const operations: ((
    fs: ShoalContext['fs'],
    path: string,
    other: string,
    flag: boolean,
  ) => Promise<unknown>)[] = [
    (fs, path, other, overwrite) => fs.put(path, other, { overwrite }),
    (fs, path, other, overwrite) => fs.put(path, other, { overwrite, parents: true }),
    (fs, path, other) => fs.append(path, other).then(({ bytes }) => bytes),
    (fs, path) => text(fs.get(path)),
    (fs, path) => fs.ls(path),
    (fs, path) => fs.stat(path),
    (fs, path, _, parents) => fs.mkdir(path, { parents }),
    (fs, path, _, recursive) => fs.rm(path, { recursive }),
    (fs, path, other) => fs.mv(path, other),
    (fs, path, other, overwrite) => fs.rename(path, other, { overwrite }),
  ]
  const ofStorage =
    /^(?:fileId|modifiedMs|index|trash|replication|format|partitions|partitionBytes|degraded)$/
  for (let step = 0; step < 500; step++) {
    const operation = pick(random, operations)!
    const given = [pick(random, paths)!, pick(random, paths)!, random.next() < 0.5] as const
    const results: unknown[] = []
    for (const { fs } of contexts.values()) {
      const result = JSON.stringify(await operation(fs, ...given).catch(codeOf))
      results.push(JSON.parse(result, (key, value: unknown) => (ofStorage.test(key) ? undefined : value)))
    }
    expect(results[0], `step ${step}: ${String(operation)} with ${given.join(', ')}`).toEqual(results[1])
  }
})

test('createLocal() rejects unknown fs options, and those that need a mesh', async () => {
  await using local = createLocal()
  await expect(local.fs.put('/a', 'x', { overwite: true })).rejects.toThrow('"overwite"')
  await local.fs.put('/a', 'x')
  await expect(local.fs.download('/a', join(folder, 'a'), { resume: true })).rejects.toThrow('needs a mesh')
})
