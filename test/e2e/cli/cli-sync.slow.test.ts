import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { SNAPSHOT_LEASES } from '../../../src/node/config.ts'
import { connect, type Mesh } from '../../../src/node/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { shoal, startShoal } from '../../support/cli/cli-process.ts'
import { hasS3, useS3 } from '../../support/rdd/use-s3.ts'
import { waitFor } from '../../support/wait-for.ts'

const cli = new CliMesh('cli-sync')
const { cwd } = cli
let mesh: Mesh

beforeAll(async () => {
  await cli.up('--peers', '1', '--workers', '1', '--no-http')
  mesh = await connect({ from: cwd })
})

afterAll(async () => {
  await mesh.close()
  await cli[Symbol.asyncDispose]()
})

type Files = Record<string, string>

function sync(...args: string[]): Promise<unknown> {
  return cli.json('fs', 'sync', ...args)
}

async function put(root: string, files: Files): Promise<void> {
  for (const [name, content] of Object.entries(files))
    await mesh.fs.put(`${root}/${name}`, content, { parents: true, overwrite: true, partitionBytes: 8 })
}

async function write(root: string, files: Files): Promise<void> {
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(cwd, root, name)), { recursive: true })
    await writeFile(join(cwd, root, name), content)
  }
}

async function inMesh(root: string): Promise<Files> {
  const files: Files = {}
  for await (const { type, path } of mesh.fs.walk(root))
    if (type === 'file') files[relative(root, path)] = await text(mesh.fs.get(path))
  return files
}

async function onDisk(root: string): Promise<Files> {
  const files: Files = {}
  for (const entry of await readdir(join(cwd, root), { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    if (entry.isFile()) files[relative(join(cwd, root), path)] = await readFile(path, 'utf8')
  }
  return files
}

async function numbersIn(table: string): Promise<unknown[]> {
  return (await mesh.sql(`select n from '${table}' order by n`).collect()).map(({ n }) => n)
}

const FILES = { 'a*.txt': 'one', empty: '', 'sub/long': 'line 1\nline 2\nline 3\n', 'old/x': 'x' }
/** Same sizes, so that only the content differs. */
const CHANGES = { 'a*.txt': 'two', 'sub/long': 'line 1\nline 2\nline 4\n' }
const { 'old/x': _, ...CHANGED } = { ...FILES, ...CHANGES }

// A Mac's file system refuses names that are not UTF-8.
test.skipIf(process.platform === 'darwin')(
  'an upload copies the others if a name is not UTF-8, and deletes nothing',
  async () => {
    const readable = { a: '1', 't/part': '2', z: '3' }
    await write('latin', { ...readable, [`t/_delta_log/${'0'.repeat(20)}.json`]: '{}' })
    await writeFile(Buffer.concat([Buffer.from(join(cwd, 'latin/t/caf')), Buffer.from([0xe9])]), '')
    await put('/latin', { extra: '4' })
    expect(await cli.run('fs', 'sync', '--delete', 'file:latin', '/latin')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('not UTF-8'),
    })
    expect(await inMesh('/latin')).toEqual({ ...readable, extra: '4' })
  },
)

test('a download copies only what changed, and deletes only on request', async () => {
  await put('/down', FILES)
  await mesh.fs.mkdir('/down/hollow')
  expect(await sync('/down', 'file:down')).toMatchObject({ files: 4, unchanged: 0 })
  expect(await onDisk('down')).toEqual(FILES)
  expect(existsSync(join(cwd, 'down/hollow'))).toBe(true)
  expect((await cli.run('fs', 'sync', '/down/', 'file:down/')).stdout).toMatch(
    / 0 files.*; 4 unchanged; 0 deleted/,
  )
  await put('/down', CHANGES)
  await mesh.fs.rm('/down/old', { recursive: true })
  expect(await cli.run('fs', 'sync', '/down', 'file:down', '--delete', '--dry-run')).toMatchObject({
    code: 0,
    stdout: 'copy a*.txt\ncopy sub/long\ndelete old/x\n',
  })
  expect(await onDisk('down')).toEqual(FILES)
  expect(await sync('/down', 'file:down')).toMatchObject({ files: 2, unchanged: 1, deleted: 0 })
  expect(await sync('/down', 'file:down', '--delete')).toMatchObject({ files: 0, deleted: 1 })
  expect(await onDisk('down')).toEqual(CHANGED)
  expect(existsSync(join(cwd, 'down/old'))).toBe(false)
  expect([await mesh.fs.snapshots('/down'), await mesh.fs.ls('/.leases')]).toEqual([[], []])
})

test('an upload copies only what changed, and skips symlinks and mesh keys', async () => {
  await write('up', { ...FILES, '.shoal/mesh.key': 'key' })
  await symlink('empty', join(cwd, 'up/link'))
  expect(await sync('file:up', '/in/up', '--dry-run')).toMatchObject({ copy: Object.keys(FILES).sort() })
  await expect(mesh.fs.stat('/in')).rejects.toMatchObject({ code: 'NOT_FOUND' })
  expect(await sync('file:up', '/in/up')).toMatchObject({ files: 4, skipped: [{ what: 'a link' }] })
  await write('up', CHANGES)
  await rm(join(cwd, 'up/old'), { recursive: true })
  expect(await sync('file:up', '/in/up', '--delete')).toMatchObject({ files: 2, unchanged: 1, deleted: 1 })
  expect(await inMesh('/in/up')).toEqual(CHANGED)
  expect((await mesh.fs.ls('/in/up')).map(({ name }) => name)).not.toContain('old')
})

test("keys and a peer's data are neither uploaded nor deleted, and an upload names them", async () => {
  const secrets = {
    '.shoal/mesh.key': 'key',
    'prod.key': 'ab'.repeat(32),
    'p/identity.key': 'id',
    'p/meta/log': 'log',
  }
  await write('keys', { ...secrets, 'a.txt': 'a' })
  expect(await sync('file:keys', '/keys', '--exclude', '.shoal')).toMatchObject({
    leftOut: [expect.stringMatching(/^keys\/p, /), expect.stringMatching(/^keys\/prod.key, /)],
  })
  expect((await mesh.fs.ls('/keys')).map(({ name }) => name)).toEqual(['a.txt'])
  expect(await sync('/keys', 'file:keys', '--delete')).toMatchObject({ deleted: 0 })
  expect(await onDisk('keys')).toEqual({ ...secrets, 'a.txt': 'a' })

  await put('/keys', { 'prod.key': 'cd'.repeat(32) })
  await sync('/keys', 'file:keys')
  expect(await onDisk('keys')).toMatchObject({ 'prod.key': 'cd'.repeat(32) })
})

test('syncing the root skips the internal directories of the mesh', async () => {
  await put('/.packages', { x: 'x' })
  await put('/root', { x: 'x' })
  expect(await sync('/', 'file:all')).toMatchObject({ leftOut: { 0: expect.stringContaining('schedules') } })
  expect((await cli.run('fs', 'sync', '/', 'file:all')).stderr).toMatch(/left out schedules.*schedule export/)
  expect((await readdir(join(cwd, 'all'))).filter(name => name.startsWith('.'))).toEqual([])
  expect(await sync('file:all', '/', '--delete')).toMatchObject({ files: 0, deleted: 0 })
})

test('wrong arguments and missing sources are refused, and delete nothing', async () => {
  await put('/kept', { a: 'a', b: 'b' })
  await write('kept', { 'a/inner': 'a' })
  for (const [source, target, code, message] of [
    ['/kept', '/other', 2, 'one side must be'],
    ['/kept', 'kept', 2, 'file:FOLDER'],
    ['/kept', 'file:', 1, 'names no folder'],
    ['/nothing', 'file:kept', 1, '/nothing'],
    ['file:nothing', '/kept', 1, 'no such file'],
    ['/kept/a', 'file:kept', 1, 'takes directories'],
    ['file:kept/a/inner', '/kept', 1, 'takes directories'],
  ] as const) {
    const ran = await cli.run('fs', 'sync', source, target, '--delete')
    expect(ran, `${source} ${target}`).toMatchObject({ code, stderr: expect.stringContaining(message) })
  }
  expect([await inMesh('/kept'), await onDisk('kept')]).toEqual([{ a: 'a', b: 'b' }, { 'a/inner': 'a' }])
})

test('a file that became a directory, or the reverse, stops no other file, and --delete replaces it', async () => {
  const before = { a: 'old', 'd/inner': 'x', f: 'x' }
  const after = { a: 'new', d: 'y', 'f/inner': 'y' }
  await Promise.all([put('/kinds', before), write('kinds', after), write('kinds-copy', before)])
  const refused = await cli.run('fs', 'sync', 'file:kinds', '/kinds')
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('d is a file on one side') })
  expect(await inMesh('/kinds')).toEqual({ ...before, a: 'new' })
  expect(await sync('file:kinds', '/kinds', '--delete')).toMatchObject({ files: 2, deleted: 2 })
  expect(await sync('/kinds', 'file:kinds-copy', '--delete')).toMatchObject({ files: 3, deleted: 2 })
  expect(await onDisk('kinds-copy')).toEqual(after)
})

test('after a rename by case alone, the copy has the new spelling on any disk', async () => {
  await put('/spelled', { 'Old/Invoice': 'paid' })
  await sync('/spelled', 'file:spelled')
  await mesh.fs.rm('/spelled/Old', { recursive: true })
  await put('/spelled', { 'old/invoice': 'paid' })
  await sync('/spelled', 'file:spelled', '--delete')
  expect(await onDisk('spelled')).toEqual({ 'old/invoice': 'paid' })
})

test('beyond --max-delete, sync copies but deletes nothing; excluded files neither count nor go', async () => {
  await put('/few', { new: 'n', 'new.tmp': 'n' })
  const old = { a: 'a', 'd/b': 'b', 'd/c.tmp': 'c' }
  await write('few', old)
  const args = ['/few', 'file:few', '--delete', '--exclude', '*.tmp', '--max-delete']
  const refused = await cli.run('fs', 'sync', ...args, '1')
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringMatching(/TOO_MANY_DELETIONS.* 2 files/) })
  expect(await onDisk('few')).toEqual({ ...old, new: 'n' })
  expect(await sync(...args, '2')).toMatchObject({ deleted: 2 })
  expect(await onDisk('few')).toEqual({ new: 'n', 'd/c.tmp': 'c' })
})

test("sync can read from or below a user's snapshot, and does not delete the snapshot", async () => {
  await put('/outer/middle/inner', { a: 'old' })
  await mesh.fs.createSnapshot('/outer/middle', 'mine')
  await put('/outer/middle/inner', { a: 'new' })
  await sync('/outer/middle/inner', 'file:now')
  await sync('/outer/middle/.snapshot/mine/inner', 'file:then')
  expect([await onDisk('now'), await onDisk('then')]).toEqual([{ a: 'new' }, { a: 'old' }])
  await expect(sync('/outer', 'file:outer')).rejects.toThrow('sync each subdirectory of /outer')
  expect(await mesh.fs.snapshots('/outer/middle')).toMatchObject([{ name: 'mine' }])
  expect(await mesh.fs.ls('/.leases')).toEqual([])
})

test('a table that was dropped and created again is replaced only with --delete', async () => {
  await mesh.execute('create table again as select 1 as n; insert into again values (2)')
  await sync('/tables/again', 'file:again')
  await mesh.execute('drop table again; create table again as select 3 as n')
  const refused = await cli.run('fs', 'sync', '/tables/again', 'file:again')
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('--delete replaces the table') })
  expect(await numbersIn(`file:${cwd}/again`)).toEqual([1, 2])
  await sync('/tables/again', 'file:again', '--delete')
  await sync('file:again', '/restored')
  expect(await numbersIn('/restored')).toEqual([3])
})

test('when a data file fails to copy, sync skips the log of its table and all deletions', async () => {
  const log = '_delta_log/00000000000000000000.json'
  await write('partly', { [`bad/${log}`]: '{}', 'bad/.snapshot': 'reserved', [`good/${log}`]: '{}' })
  await put('/partly', { extra: 'x' })
  expect(await cli.run('fs', 'sync', 'file:partly', '/partly', '--delete')).toMatchObject({ code: 1 })
  expect(await inMesh('/partly')).toEqual({ extra: 'x', [`good/${log}`]: '{}' })
})

test('get --resume skips unchanged files, and replaces changed ones only with --overwrite', async () => {
  await put('/twice', FILES)
  await cli.json('fs', 'get', '--resume', '/twice', 'backup/')
  await put('/twice', { new: 'n' })
  expect(await cli.json('fs', 'get', '--resume', '/twice', 'backup/')).toMatchObject({
    files: 1,
    unchanged: 4,
  })
  await put('/twice', CHANGES)
  expect(await cli.run('fs', 'get', '--resume', '/twice', 'backup/')).toMatchObject({ code: 1 })
  expect(await cli.json('fs', 'get', '--resume', '--overwrite', '/twice', 'backup/')).toMatchObject({
    files: 2,
  })
  expect(await onDisk('backup/twice')).toEqual({ ...FILES, ...CHANGES, new: 'n' })
})

describe.runIf(hasS3)('with S3', () => {
  const s3 = useS3()

  async function syncS3(...args: string[]): Promise<unknown> {
    s3.seen = []
    const ran = await shoal(['fs', 'sync', ...args, '--json'], { cwd, env: s3.variables })
    expect(ran, ran.stderr).toMatchObject({ code: 0 })
    return JSON.parse(ran.stdout)
  }

  const transfers = (): unknown[] =>
    s3.seen.filter(({ method, url }) => method !== 'HEAD' && !url.includes('list-type'))

  test('sync to S3 uploads only changed files, and does not read unchanged objects', async () => {
    const bucket = await s3.bucket({ 'to-other': 'stays' })
    await put('/to', FILES)
    expect(await syncS3('/to', `${bucket}/to`)).toMatchObject({ files: 4 })
    expect(await syncS3('/to', `${bucket}/to`)).toMatchObject({ files: 0, unchanged: 4 })
    expect(transfers()).toEqual([])
    await put('/to', CHANGES)
    await mesh.fs.rm('/to/old', { recursive: true })
    expect(await syncS3('/to', `${bucket}/to/`, '--delete')).toMatchObject({ files: 2, deleted: 1 })
    expect(await s3.keys(bucket)).toEqual(['to-other', 'to/a*.txt', 'to/empty', 'to/sub/long'])
    expect(String(await s3.get(`${bucket}/to/sub/long`))).toBe(CHANGES['sub/long'])
  })

  test('sync from S3 copies only changed objects, and an empty prefix deletes nothing', async () => {
    const bucket = await s3.bucket({ ...FILES, 'hollow/': '' })
    await put('/from', { 'sub/long': FILES['sub/long'] })
    expect(await syncS3(bucket, '/from')).toMatchObject({ files: 3, unchanged: 1 })
    expect(await syncS3(bucket, '/from')).toMatchObject({ files: 0, unchanged: 4 })
    expect(transfers()).toEqual([])
    for (const [name, content] of Object.entries(CHANGES)) await s3.put(`${bucket}/${name}`, content)
    await put('/from', { 'old/x': 'y', extra: 'x' })
    expect(await syncS3(bucket, '/from', '--delete')).toMatchObject({ files: 3, deleted: 1 })
    const missing = await shoal(['fs', 'sync', `${bucket}/typo`, '/from', '--delete'], {
      cwd,
      env: s3.variables,
    })
    expect(missing.code).toBe(1)
    expect(await inMesh('/from')).toEqual({ ...FILES, ...CHANGES })
  })

  test.each(['sync', 'put'])('%s from S3 leaves out .shoal, and says so', async command => {
    const bucket = await s3.bucket({ 'in/a': 'a', 'in/.shoal/mesh.key': 'key' })
    const ran = await shoal(['fs', command, `${bucket}/in`, `/by-${command}`], { cwd, env: s3.variables })
    expect(ran).toMatchObject({ code: 0, stderr: expect.stringContaining(`left out ${bucket}/in/.shoal`) })
    expect(await inMesh(`/by-${command}`)).toEqual({ a: 'a' })
  })

  test('the target table stays readable throughout a sync, and ends with the rows of the snapshot', async () => {
    const table = `${await s3.bucket()}/t`
    await mesh.execute('create table t as select 0 as n')
    await syncS3('/tables/t', table)
    // VACUUM removes the data of the version that the target has, and of one that it has yet to get.
    await mesh.execute('create or replace table t as select 7 as n')
    await mesh.execute('create or replace table t as select 1 as n; vacuum t retain 0 hours')
    await mesh.execute('insert into t values (2)')
    const seen: string[] = []
    let checked: Promise<unknown> = Promise.resolve()
    s3.fault = async ({ method, url }) => {
      if (method !== 'DELETE' && !(method === 'POST' && url.includes('uploadId'))) return undefined
      await (checked = checked.then(async () => {
        if (seen.length === 0)
          await mesh.execute('create or replace table t as select 9 as n; vacuum t retain 0 hours')
        seen.push(await numbersIn(table).then(String, String))
      }))
      return undefined
    }
    await syncS3('/tables/t', table, '--delete')
    expect([...new Set(seen)]).toEqual(['0', '1', '1,2'])
    expect(await numbersIn(table)).toEqual([1, 2])
  })

  test.each(['SIGINT', 'SIGKILL'] as const)(
    'the temporary snapshot of a sync is deleted after %s',
    async signal => {
      await put('/killed', { a: 'a' })
      const { promise: isKilled, resolve } = Promise.withResolvers<undefined>()
      const bucket = await s3.bucket()
      s3.fault = () => isKilled
      const running = startShoal(['fs', 'sync', '/killed', bucket], { cwd, env: s3.variables })
      await waitFor('its first request', () => s3.seen.length > 0)
      const { name } = (await mesh.fs.snapshots('/killed'))[0]!
      running.kill(signal)
      await running.ended
      resolve(undefined)
      if (signal === 'SIGKILL') {
        await mesh.fs.touch(`/.leases/${name}`, { modifiedMs: Date.now() - SNAPSHOT_LEASES.leaseMs })
        await expect.poll(() => mesh.fs.ls('/.leases'), { timeout: 120_000 }).toEqual([])
      }
      expect(await mesh.fs.snapshots('/killed')).toEqual([])
    },
  )
})

test('a checkpoint is backed up with its table, and `shoal streams` lists and removes it', async () => {
  const load = async (): Promise<void> => {
    for await (const batch of mesh.newFiles('/arrivals/*', { checkpoint: 'load' }))
      await mesh.jsonLines(batch.paths).saveAsTable('loaded', { mode: 'append', ...batch.txn })
  }
  await put('/arrivals', { a: '{"n":1}' })
  await load()
  expect(await sync('/tables', 'file:tables')).not.toHaveProperty('leftOut')
  for (const part of ['/tables/loaded', '/arrivals'])
    expect(await sync(part, `file:part${part}`)).toMatchObject({
      leftOut: [expect.stringContaining(`the checkpoint load, which uses ${part}`)],
    })

  expect(await cli.json('streams', 'remove', 'load')).toEqual({ name: 'load', removed: true })
  await put('/arrivals', { b: '{"n":2}' })
  await load()
  expect((await cli.run('fs', 'sync', 'file:tables', '/tables')).stderr).toContain('replaces the checkpoint')
  await sync('file:tables', '/tables', '--delete')
  expect((await cli.run('streams')).stdout).toMatch(/^load +- +0 at .* 1 file +0 +\/arrivals\/\*$/m)
  await load()
  expect(await numbersIn('/tables/loaded')).toEqual([1, 2])
})

test('`shoal streams` lists, skips and retries single files, also under a following loop', async () => {
  await put('/single', { a: '{"n":1}', b: '{"n":', c: '{"n":3}' })
  for await (const _ of mesh.newFiles('/single', { checkpoint: 'single' })) break
  await cli.run('streams', 'skip', 'single', '/single/c')
  const loop = mesh.newFiles('/single', {
    checkpoint: 'single',
    follow: true,
    validate: paths => mesh.jsonLines(paths),
    cleanSource: 'archive',
    archiveDirectory: '/single-archive',
  })
  expect((await loop.next()).value?.paths).toEqual(['/single/a'])
  const next = loop.next()
  expect((await cli.run('streams', 'files', 'single')).stdout).toMatch(
    /^bad +\/single\/b .*not valid JSON.*\nskipped +\/single\/c/m,
  )
  await cli.run('streams', 'retry', 'single', '/single/c')
  expect((await next).value?.paths).toEqual(['/single/c'])
  await loop.return()
  expect(await mesh.jsonLines('/single-archive').collect()).toEqual([{ n: 1 }])
})
