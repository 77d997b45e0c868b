import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { FileClient, namespaceLs, PAGE_MAX } from '../../../src/dht/client.ts'
import { connect, type Mesh } from '../../../src/node/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'

/** Commands and statements over many files make few log entries. */

const FILES = 200
const NAMES = Array.from({ length: FILES }, (_, at) => `f${String(at).padStart(3, '0')}`)
const ENTRIES_MAX = 40

const mesh = new CliMesh('cli-batches')
const local = join(mesh.cwd, 'files')
let client: Mesh

beforeAll(async () => {
  await mesh.up('--peers', '1', '--workers', '1', '--no-http')
  client = await connect({ from: mesh.cwd })
  await mkdir(local)
  for (const name of NAMES) await writeFile(join(local, name), `${name}\nend\n`)
}, 120_000)

afterAll(async () => {
  await client.close()
  await mesh[Symbol.asyncDispose]()
})

async function batched<T>(work: () => Promise<T>): Promise<T> {
  const before = (await client.status()).appliedIndex
  const result = await work()
  expect((await client.status()).appliedIndex - before).toBeLessThan(ENTRIES_MAX)
  return result
}

async function fs(...args: string[]): Promise<string> {
  const ran = await batched(() => mesh.run('fs', ...args))
  expect(ran, ran.stderr).toMatchObject({ code: 0 })
  return ran.stdout
}

const namesIn = async (path: string): Promise<string[]> => (await client.fs.ls(path)).map(({ name }) => name)

test('each command that changes the matches of a pattern', async () => {
  await client.fs.uploadTree(local, '/a')
  await fs('mkdir', '/b', '/c', ...NAMES.map(name => `/c/d${name}`))
  await fs('cp', '/a/*', '/b')
  await fs('chmod', '600', '/b/*')
  await fs('touch', '--time', '@5', '/b/*')
  expect(await fs('setrep', '2', '/b/*')).toContain(`for ${FILES} files`)
  expect(await client.fs.stat('/b/f199')).toMatchObject({ mode: 0o600, modifiedMs: 5_000, replication: 2 })
  expect(await fs('mv', '/a/*', '/c')).toBe(NAMES.map(name => `/a/${name} is /c/${name} now\n`).join(''))
  await fs('mv', '--overwrite', '/b/*', '/c')
  expect(await client.fs.stat('/c/f199')).toMatchObject({ mode: 0o600 })
  await fs('rm', '/c/f*', ...NAMES.map(name => `/c/d${name}`))
  expect([await namesIn('/a'), await namesIn('/b'), await namesIn('/c')]).toEqual([[], [], []])
  expect(await client.fs.trash()).toHaveLength(3 * FILES)
}, 120_000)

test('rm and mv stop at the first failure, and rm --force passes over what is missing', async () => {
  await client.fs.uploadTree(local, '/stops')
  await client.fs.put('/stops/f002x/inner', '', { parents: true })
  await client.fs.put('/taken/f004', '', { parents: true })
  const removal = await mesh.run('fs', 'rm', '/stops/*')
  expect(removal).toMatchObject({ code: 1, stderr: expect.stringContaining('with --recursive') })
  expect(removal.stdout.match(/f\d+/g)).toEqual(['f000', 'f001', 'f002'])
  const move = await mesh.run('fs', 'mv', '/stops/*', '/taken')
  expect(move).toMatchObject({ code: 1, stderr: expect.stringContaining('with --overwrite') })
  expect(await namesIn('/taken')).toEqual(['f002x', 'f003', 'f004'])
  await client.fs.put('/stops/a/inner', '', { parents: true })
  await fs('rm', '--force', '--recursive', '/missing', '/missing/*', '/stops/**')
  expect(await namesIn('/stops')).toEqual([])
}, 120_000)

test('small and large files are read in the order of their paths', async () => {
  await client.fs.uploadTree(local, '/read')
  const large = 'line\n'.repeat(20_000)
  await client.fs.put('/read/f100', large, { overwrite: true })
  const all = NAMES.map(name => (name === 'f100' ? large : `${name}\nend\n`)).join('')
  for (const args of [
    ['cat', '/read/*'],
    ['text', '/read/*'],
    ['get', '/read/*', '-'],
    ['getmerge', '/read', '-'],
  ])
    expect(await fs(...args), args[0]).toBe(all)
  const ends = (first: string, second: string): string =>
    `==> /read/f000 <==\n${first}\n==> /read/f001 <==\n${second}`
  expect(await fs('head', '--lines', '1', '/read/f00[01]')).toBe(ends('f000\n', 'f001\n'))
  expect(await fs('tail', '--lines', '1', '/read/f00[01]')).toBe(ends('end\n', 'end\n'))
  expect(await fs('tail', '--bytes', '2', '/read/f00[01]')).toBe(ends('d\n', 'd\n'))
  expect(await fs('tail', '--bytes', '0', '/read/f00[01]')).toBe(ends('', ''))
  expect(await mesh.run('fs', 'cat', '/read/f000', '/missing', '/read/f001')).toMatchObject({
    code: 1,
    stdout: 'f000\nend\n',
  })
  const sums = await mesh.json<unknown[]>('fs', 'checksum', '/read/*')
  expect(sums[7]).toEqual(await client.fs.checksum('/read/f007'))
  const { entries } = await mesh.json<{ entries: unknown[] }>('fs', 'du', '/read')
  expect(entries[100]).toEqual({ path: '/read/f100', ...(await client.fs.usage('/read/f100')) })
}, 120_000)

test('du takes the usage of each entry from the pages of the listing', async () => {
  const source = join(mesh.cwd, 'du')
  await mkdir(join(source, 'z'), { recursive: true })
  await writeFile(join(source, 'z/inner'), 'text')
  for (let at = 0; at < PAGE_MAX; at++) await writeFile(join(source, `f${at}`), '')
  await client.fs.uploadTree(source, '/du')
  const last = await client.fs.usage('/du/z')
  const request = { path: '/du', startAfter: 'g', withUsage: true }
  expect(await Array.fromAsync(FileClient.askEach(client.fs, namespaceLs, [request], {}))).toMatchObject([
    [request, { usages: [last] }],
  ])
  const { entries } = await mesh.json<{ entries: unknown[] }>('fs', 'du', '/du')
  expect(entries).toHaveLength(PAGE_MAX + 1)
  expect(entries.at(-1)).toEqual({ path: '/du/z', ...last, files: 1, sizeBytes: 4 })
}, 120_000)

test('sync creates and deletes many directories', async () => {
  const source = join(mesh.cwd, 'tree')
  for (const name of NAMES) await mkdir(join(source, 'all', name), { recursive: true })
  await fs('sync', `file:${source}`, '/synced')
  expect(await namesIn('/synced/all')).toEqual(NAMES)
  await client.fs.uploadTree(local, '/synced/extra')
  await rm(join(source, 'all'), { recursive: true })
  await fs('sync', '--delete', `file:${source}`, '/synced')
  expect(await namesIn('/synced')).toEqual([])
}, 120_000)

test('a stream archives many files', async () => {
  await client.fs.uploadTree(local, '/inbox')
  await batched(async () => {
    const options = { checkpoint: 'many', cleanSource: 'archive', archiveDirectory: '/archive' } as const
    for await (const batch of client.newFiles('/inbox', options)) expect(batch.paths).toHaveLength(FILES)
  })
  expect(await namesIn('/inbox')).toEqual([])
  expect(await client.fs.usage('/archive')).toMatchObject({ files: FILES })
}, 120_000)
