import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { PassThrough } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { beforeEach, expect, test, vi } from 'vitest'
import { ShoalError } from '../../../../src/base/index.ts'
import type { Mesh } from '../../../../src/node/index.ts'
import { HTTP_SERVER, WEBHDFS } from '../../../../src/web/config.ts'
import { hadoopTokenFile } from '../../../../src/web/hadoop-token.ts'
import { uniquePath } from '../../../support/unique-path.ts'
import { lower, useHttpServer } from '../../../support/web/use-http-server.ts'
import { waitFor } from '../../../support/wait-for.ts'
import { WebHdfsClient } from '../../../support/web/webhdfs-client.ts'

const MIB = 2 ** 20
const LARGE = Buffer.alloc(2.5 * MIB, 'a line of a file\n')
const [YES, NO] = [{ boolean: true }, { boolean: false }]
let fs: Mesh['fs']
let hdfs: WebHdfsClient
/** Each test has a directory with a file `f` of ten digits. */
let dir: string
let file: string

useHttpServer((mesh, client) => {
  fs = mesh.fs
  hdfs = client
})

beforeEach(async () => {
  dir = uniquePath('web')
  file = `${dir}/f`
  await fs.put(file, '0123456789', { parents: true })
})

async function names(path = dir) {
  return (await fs.ls(path)).map(({ name }) => name)
}

async function read(query: string, headers: Record<string, string> = {}) {
  const answer = await hdfs.ask('GET', file, query, { headers })
  return `${answer.status} ${await answer.text()}`
}

function dial() {
  return connect(Number(new URL(hdfs.url).port), '127.0.0.1')
}

/** Sends a request as it is written, and reads until the server closes the connection. */
async function raw(method: string, path: string, query: string, rest = '\r\n') {
  const socket = dial()
  socket.write(`${method} /webhdfs/v1${path}?op=${query} HTTP/1.1\r\nHost: localhost:81\r\n${rest}`)
  return await text(socket)
}

test('CREATE redirects, then creates the file with the requested attributes', async () => {
  const path = `${dir}/new/large`
  const first = await hdfs.ask(
    'PUT',
    path,
    `create&permission=600&replication=2&blockSize=${MIB}&user.name=ann&unknown=1`,
    { redirect: 'manual' },
  )
  expect([first.status, await first.text(), await names()]).toEqual([307, '', ['f']])
  const second = await fetch(first.headers.get('location')!, { method: 'PUT', body: LARGE })
  expect([second.status, second.headers.get('location')]).toEqual([
    201,
    `webhdfs://${new URL(hdfs.url).host}${path}`,
  ])
  expect((await buffer(fs.get(path))).equals(LARGE)).toBe(true)
  expect(await hdfs.json('GET', `${path}/`, 'GETFILESTATUS')).toMatchObject({
    FileStatus: {
      type: 'FILE',
      length: LARGE.length,
      owner: 'ann',
      permission: '600',
      replication: 2,
      blockSize: MIB,
      pathSuffix: '',
    },
  })
  const offset = Math.ceil(MIB / 17) * 17
  expect(await hdfs.json('GET', path, `GETFILEBLOCKLOCATIONS&offset=${offset}&length=1`)).toMatchObject({
    BlockLocations: { BlockLocation: [{ offset, length: offset, hosts: ['p1'] }] },
  })
  expect(await hdfs.json('GET', path, 'GET_BLOCK_LOCATIONS&length=1')).toMatchObject({
    LocatedBlocks: {
      fileLength: LARGE.length,
      locatedBlocks: [{ startOffset: 0, locations: [{ hostName: 'p1' }] }],
    },
  })
})

test('a client that expects 100-continue is redirected before it sends its body, to the host it used', async () => {
  const headers = { expect: '100-continue', host: 'localhost:81', 'x-forwarded-proto': 'https' }
  const onContinue = vi.fn<() => void>()
  const first = request(hdfs.address(`${dir}/g`, 'CREATE'), { method: 'PUT', headers }).on(
    'continue',
    onContinue,
  )
  expect(await once(first, 'response')).toMatchObject([
    {
      statusCode: 307,
      headers: {
        location: `https://localhost:81/webhdfs/v1${dir}/g?op=CREATE&data=true&delegation=${hdfs.token}`,
      },
    },
  ])
  expect(onContinue).not.toHaveBeenCalled()
  first.destroy()
})

test('the redirect URL of CREATE can be reused for several appends, as fsspec does', async () => {
  const path = `${dir}/CREATE`
  const { Location } = (await hdfs.json('PUT', path, 'CREATE&noredirect=true')) as { Location: string }
  await fetch(Location, { method: 'PUT' })
  for (const body of ['one', '', 'two'])
    expect((await fetch(Location.replaceAll('CREATE', 'APPEND'), { method: 'POST', body })).status).toBe(200)
  expect(await text(fs.get(path))).toBe('onetwo')
})

test('OPEN reads part of a file by offset and length, or by a Range header', async () => {
  expect(await read('OPEN&offset=2&length=3')).toBe('200 234')
  expect(await read('OPEN&offset=8&length=9223372036854775807')).toBe('200 89')
  expect(await read('OPEN&offset=8&length=null')).toBe('200 89')
  expect(await read('OPEN&offset=10')).toBe('200 ')
  expect(await read('OPEN&offset=2', { range: 'bytes=1-2' })).toBe('206 34')
  expect(await read('OPEN', { range: 'bytes=-3' })).toBe('206 789')
  expect(await read('OPEN', { range: 'bytes=10-' })).toBe('416 ')
  const rest = { range: 'bytes=8-', 'if-range': (await hdfs.ask('HEAD', file, 'OPEN')).headers.get('etag')! }
  expect(await read('OPEN', rest)).toBe('206 89')
  await hdfs.ask('PUT', file, 'CREATE&overwrite=TRUE', { body: 'abcdefghij' })
  expect(await read('OPEN', rest)).toBe('200 abcdefghij')
})

test.each([
  ['OPEN', /^200 new$/],
  ['GETFILECHECKSUM', /^200 .*FileChecksum/],
])('%s reads the new file if a rename replaces it between lookup and read', async (op, expected) => {
  await fs.put(`${dir}/next`, 'new')
  const get = fs.get.bind(fs)
  using _ = vi.spyOn(fs, 'get').mockImplementationOnce(async function* (...request) {
    await fs.rename(`${dir}/next`, file, { overwrite: true })
    yield* get(...request)
  })
  expect(await read(op)).toMatch(expected)
})

test('a read resumes after the mesh times out a paused reader', async () => {
  using _ = vi.spyOn(fs, 'get').mockImplementationOnce(async function* () {
    yield Buffer.from('012')
    throw new ShoalError('TIMEOUT', { what: 'a body', timeoutMs: 60_000 })
  })
  expect(await read('OPEN')).toBe('200 0123456789')
})

test.each(['a b+c', '100%25', 'ü€😀', 'k=v;w?x#y', 'a\\b', '"\r\nx: y', '*'])(
  'the file name %j survives a round trip',
  async name => {
    await hdfs.ask('PUT', `${dir}/in/${name}`, 'CREATE', { body: name })
    expect(await names(`${dir}/in`)).toEqual([name])
    expect(await (await hdfs.ask('GET', `${dir}/in/${name}`, 'OPEN')).text()).toBe(name)
  },
)

test('Hadoop’s delegation token format and unencoded non-ASCII paths are accepted', async () => {
  const delegation = (token: string) => {
    const bytes = hadoopTokenFile(token, [{ name: 'h:1', isSecure: false }])
    return `delegation=${bytes.subarray(bytes.indexOf('h:1') + 3, -1).toString('base64url')}`
  }
  const rest = 'User-Agent: Java/17\r\nContent-Length: 0\r\n\r\n'
  expect(await raw('PUT', `${dir}/ä`, `MKDIRS&${delegation('0'.repeat(32))}`, rest)).toMatch(/^HTTP\/1.1 401/)
  const answer = await raw('PUT', `${dir}/ü€`, `MKDIRS&${delegation(hdfs.token)}`, rest)
  expect(answer).toMatch(/^HTTP\/1.1 200/)
  expect(answer).not.toContain('content-type:')
  expect(
    await raw('PUT', `${dir}/ö`, `CREATE&data=true&token=${hdfs.token}`, 'Content-Length: 5\r\n\r\n'),
  ).toMatch(/^HTTP\/1.1 400/)
  expect(await names()).toEqual(['f', 'ü€'])
})

test('a directory is listed at once or in batches, and listing a file returns that file', async () => {
  lower(WEBHDFS, { listedMax: 50 })
  const made = Array.from({ length: 99 }, (_, at) => `d${100 + at}`)
  for (const answer of await Promise.all(made.map(name => hdfs.json('PUT', `${dir}/${name}`, 'MKDIRS'))))
    expect(answer).toEqual(YES)
  const listing = (all: string[]) => ({
    FileStatuses: { FileStatus: all.map(pathSuffix => ({ pathSuffix })) },
  })
  expect(await hdfs.json('GET', dir, 'LISTSTATUS')).toMatchObject(listing([...made, 'f']))
  expect(await hdfs.json('GET', file, 'LISTSTATUS')).toMatchObject(listing(['']))
  expect(await hdfs.json('GET', dir, 'LISTSTATUS_BATCH')).toMatchObject({
    DirectoryListing: { partialListing: listing(made.slice(0, 50)), remainingEntries: 1 },
  })
  expect(await hdfs.json('GET', dir, 'LISTSTATUS_BATCH&startAfter=d149')).toMatchObject({
    DirectoryListing: { partialListing: listing([...made.slice(50), 'f']), remainingEntries: 0 },
  })
  for (const root of ['', '/'])
    expect(await hdfs.json('GET', root, 'GETFILESTATUS')).toMatchObject({
      FileStatus: { type: 'DIRECTORY', length: 0 },
    })
})

test('RENAME and DELETE return true or false as in HDFS', async () => {
  await fs.put(`${dir}/d/g`, 'g', { parents: true })
  const rename = (from: string, to: string) =>
    hdfs.json('PUT', `${dir}/${from}`, `RENAME&destination=${dir}/${to}`)
  for (const [from, to] of [
    ['none', 'x'],
    ['f', 'd/g'],
    ['f', 'none/x'],
    ['d', 'd/x'],
  ] as const)
    expect(await rename(from, to)).toEqual(NO)
  expect(await rename('f', 'd')).toEqual(YES)
  expect(await names(`${dir}/d`)).toEqual(['f', 'g'])
  const exactly = `RENAME&destination=${dir}/d/g&renameoptions=`
  expect(await hdfs.failure('PUT', `${dir}/d/f`, `${exactly}NONE`)).toMatch(/^403 FileAlreadyExists/)
  await hdfs.ask('PUT', `${dir}/d/f`, `${exactly}OVERWRITE`)
  expect(await hdfs.json('DELETE', dir, 'DELETE&recursive=true')).toEqual(YES)
  for (const path of [dir, '/']) expect(await hdfs.json('DELETE', path, 'DELETE&recursive=true')).toEqual(NO)
  await fs.undelete(dir)
  expect(await text(fs.get(`${dir}/d/g`))).toBe('0123456789')
})

test('attribute, quota and snapshot operations apply to the files of the mesh', async () => {
  for (const query of [
    'SETPERMISSION&permission=1750',
    'SETOWNER&group=staff',
    'SETTIMES&modificationtime=1000',
    'SETTIMES&modificationtime=-1&accesstime=5',
  ]) {
    const answer = await hdfs.ask('PUT', file, query)
    expect([answer.status, answer.headers.get('content-length')]).toEqual([200, '0'])
  }
  expect(await hdfs.json('PUT', file, 'SETREPLICATION&replication=2')).toEqual(YES)
  expect(await hdfs.json('PUT', dir, 'SETREPLICATION&replication=2')).toEqual(NO)
  expect(await fs.stat(file)).toMatchObject({
    mode: 0o1750,
    group: 'staff',
    modifiedMs: 1000,
    replication: 2,
  })
  await hdfs.ask('PUT', dir, 'SETQUOTA&namespacequota=2&storagespacequota=9223372036854775807')
  expect(await hdfs.json('GET', dir, 'GETQUOTAUSAGE')).toMatchObject({
    QuotaUsage: { fileAndDirectoryCount: 2, quota: 2, spaceQuota: -1, spaceConsumed: 20 },
  })
  expect(await hdfs.failure('PUT', `${dir}/g`, 'CREATE&data=true', { body: LARGE })).toMatch(/^403 NSQuota/)
  expect(await hdfs.json('PUT', dir, 'CREATESNAPSHOT&snapshotname=a')).toEqual({ Path: `${dir}/.snapshot/a` })
  await hdfs.ask('PUT', dir, 'RENAMESNAPSHOT&oldsnapshotname=a&snapshotname=b')
  expect(await hdfs.json('GET', `${dir}/.snapshot/b`, 'GETCONTENTSUMMARY')).toMatchObject({
    ContentSummary: { directoryCount: 1, fileCount: 1, length: 10 },
  })
  await hdfs.ask('DELETE', dir, 'DELETESNAPSHOT&snapshotname=b')
  expect(await fs.snapshots(dir)).toEqual([])
  expect(await hdfs.json('GET', dir, 'GETTRASHROOT&user.name=ann')).toEqual({ Path: '/user/ann/.Trash' })
  expect(await read('CHECKACCESS&fsaction=rwx')).toBe('200 ')
})

test.each([
  ['GET', '/none', 'OPEN', /^404 FileNotFound.* does not exist/],
  ['GET', '/f/below', 'GETFILESTATUS', /^404 FileNotFound.* does not exist/],
  ['POST', '/none', 'APPEND', /^404 FileNotFound/],
  ['GET', '', 'OPEN', /^404 .* not a file/],
  ['GET', '/f', 'OPEN&offset=11', /^403 EOF/],
  ['GET', '/f', 'OPEN&offset=1e3', /^400 IllegalArgument.*"offset"/],
  ['PUT', '/f', 'CREATE', /^403 FileAlreadyExists/],
  ['PUT', '/f', 'CREATE&overwrite=yes', /^400 IllegalArgument.*"overwrite"/],
  ['PUT', '/g', 'CREATE&data=true&permission=999', /^400 IllegalArgument.*"permission"/],
  ['PUT', '/f/below', 'MKDIRS', /^403 ParentNotDirectory/],
  ['PUT', '/f', 'RENAME&destination=g', /^400 IllegalArgument.*absolute/],
  ['DELETE', '', 'DELETE', /^403 PathIsNotEmptyDirectory/],
  ['GET', '/f', 'DELETE', /^400 .*needs the method DELETE/],
  ['PUT', '/f', 'SETXATTR', /^400 UnsupportedOperation/],
  ['POST', '/f', 'TRUNCATE', /^400 IllegalArgument.*"newlength"/],
  ['POST', '/f', 'TRUNCATE&newlength=-1', /^400 IllegalArgument.*"newlength"/],
  ['POST', '/f', 'TRUNCATE&newlength=11', /^400 HadoopIllegalArgument.*only 10 bytes/],
  ['POST', '/f', 'TRUNCATE&newlength=9223372036854775807', /^400 HadoopIllegalArgument.*only 10 bytes/],
  ['POST', '/none', 'TRUNCATE&newlength=0', /^404 FileNotFound/],
  ['POST', '', 'TRUNCATE&newlength=0', /^404 .* not a file/],
  ['POST', '/f', 'CONCAT', /^400 IllegalArgument.*"sources"/],
  ['POST', '/f', 'CONCAT&sources=/none', /^404 FileNotFound.*: \/none/],
  ['GET', '/f', 'constructor', /^400 .*no operation/],
  ['GET', '/f', '', /^400 .*"op": it is missing/],
])('%s %s with op=%s is rejected with the matching exception', async (method, path, query, expected) => {
  expect(await hdfs.failure(method, dir + path, query)).toMatch(expected)
  expect(await names()).toEqual(['f'])
})

test('a wrong token is rejected with a WebHDFS SecurityException', async () => {
  expect(await new WebHdfsClient(hdfs.url, 'wrong').failure('GET', file, 'OPEN')).toMatch(
    /^401 SecurityException.*shoal token/,
  )
})

test('an aborted, malformed or stalled upload leaves the old file intact', async () => {
  const { body } = hdfs.upload(file, '&overwrite=true')
  body.write(LARGE)
  await waitFor('the write to begin', async () => (await fs.openWrites(dir)).length === 1)
  body.destroy()
  const query = `CREATE&data=true&overwrite=true&token=${hdfs.token}`
  expect(await raw('PUT', file, query, 'Transfer-Encoding: chunked\r\n\r\n1\r\na\r\nnonsense\r\n')).toMatch(
    /^HTTP\/1.1 400/,
  )
  lower(HTTP_SERVER, { bodyIdleMs: 50 })
  expect(await raw('PUT', file, query, 'Content-Length: 5\r\n\r\nab')).toMatch(/^HTTP\/1.1 408/)
  await waitFor('the writes to be aborted', async () => (await fs.openWrites(dir)).length === 0)
  expect(await text(fs.get(file))).toBe('0123456789')
})

test('a client that sends its entire body before reading still receives the error response', async () => {
  const socket = dial().pause()
  socket.write(
    `PUT /webhdfs/v1${file}?op=CREATE&data=true&token=${hdfs.token} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${32 * MIB}\r\n\r\n`,
  )
  await once(socket.end(Buffer.alloc(32 * MIB)), 'finish')
  expect(await text(socket)).toContain('FileAlreadyExistsException')
})

test('uploads and reads over their separate concurrency limits get a retriable error', async () => {
  lower(WEBHDFS, { uploadsMax: 1, readsMax: 1 })
  const { body, status } = hdfs.upload(`${dir}/g`)
  body.write('g')
  await waitFor('the write to begin', async () => (await fs.openWrites(dir)).length === 1)
  expect(await hdfs.failure('POST', file, 'APPEND', { body: 'x' })).toMatch(/^403 Retriable.*1 open uploads/)
  expect(await read('OPEN')).toBe('200 0123456789')
  body.end()
  expect(await status).toBe(201)
  expect((await hdfs.ask('POST', file, 'APPEND', { body: 'x' })).status).toBe(200)
  Object.assign(WEBHDFS, { readsMax: 0 })
  expect(await hdfs.failure('GET', file, 'OPEN')).toMatch(/^403 Retriable.*0 open reads/)
})

test('new files and implied parents get the user as owner and inherit the directory’s group', async () => {
  await fs.setAttributes(dir, { owner: 'root', group: 'staff' })
  await hdfs.ask('PUT', `${dir}/a/b/f`, 'CREATE&user.name=ann&permission=600', { body: 'f' })
  await hdfs.ask('PUT', `${dir}/a/c/d`, 'MKDIRS&user.name=bob')
  await hdfs.ask('PUT', `${dir}/g`, 'CREATE')
  const owners = ['', '/a', '/a/b', '/a/b/f', '/a/c', '/a/c/d', '/g'].map(async path => {
    const { owner = '', group } = await fs.stat(dir + path)
    return `${owner}:${group}`
  })
  expect((await Promise.all(owners)).join(' ')).toBe(
    'root:staff ann:staff ann:staff ann:staff bob:staff bob:staff :staff',
  )
  expect(await fs.stat(`${dir}/a/b`)).not.toHaveProperty('mode')
})

test('GETSERVERDEFAULTS reports the buffer and packet sizes', async () => {
  expect(await hdfs.json('GET', '/', 'GETSERVERDEFAULTS')).toMatchObject({
    FsServerDefaults: { fileBufferSize: 4096, writePacketSize: 65_536 },
  })
})

test('a rename with OVERWRITE is atomic, so concurrent readers always find the file', async () => {
  const over = new AbortController()
  const look = async (): Promise<void> => {
    while (!over.signal.aborted) await fs.stat(file)
  }
  const replace = async (): Promise<void> => {
    for (let round = 0; round < 5; round++) {
      await fs.put(`${dir}/next`, `${round}`)
      await hdfs.ask('PUT', `${dir}/next`, `RENAME&destination=${file}&renameoptions=OVERWRITE`)
    }
  }
  await Promise.all([look(), replace().finally(() => over.abort())])
  expect(await read('OPEN')).toBe('200 4')
})

test('CONCAT and TRUNCATE work and respond as in HDFS', async () => {
  await Promise.all(['a', 'b'].map(name => fs.put(`${dir}/${name}`, name)))
  for (const source of [file, `${dir}/a,${dir}/a`])
    expect(await hdfs.failure('POST', file, `CONCAT&sources=${source}`)).toMatch(/^400 HadoopIllegalArgument/)
  const joined = await hdfs.ask('POST', file, `CONCAT&sources=${dir}/b,${dir}/a`)
  expect([joined.status, await joined.text(), await names()]).toEqual([200, '', ['f']])
  expect(await read('OPEN')).toBe('200 0123456789ba')
  expect(await hdfs.json('POST', file, 'TRUNCATE&newlength=4')).toEqual(YES)
  expect(await read('OPEN')).toBe('200 0123')
})

test('TRUNCATE is rejected while the file is being appended to', async () => {
  const source = new PassThrough()
  const appending = fs.append(file, source)
  await waitFor('the append to begin', async () => (await fs.openWrites(dir)).length === 1)
  expect(await hdfs.failure('POST', file, 'TRUNCATE&newlength=1')).toMatch(/^403 AlreadyBeingCreated/)
  source.end('x')
  await appending
})
