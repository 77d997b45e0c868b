import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { runInThisContext } from 'node:vm'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import type { Mesh } from '../../../../src/node/index.ts'
import { tablePath } from '../../../../src/sql/sources/catalog/catalog.ts'
import { PAGE } from '../../../../src/web/api/config.ts'
import { PREVIEW } from '../../../../src/web/config.ts'
import { accessToken } from '../../../../src/web/access-token.ts'
import { startHttpServer, type HttpServer } from '../../../../src/web/http-server.ts'
import { codeOf, queryOf } from '../../../../src/web/page/model/file-code.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { lower } from '../../../support/web/use-http-server.ts'

const CSV = 'shop,amount\nnorth,3\n"south, east",4\n'
const JSON_LINES = '{"shop":"north","amount":3}\n{"shop":"south, east","amount":4}\n'
const PARQUET = new Uint8Array(
  parquetWriteBuffer({
    columnData: [
      { name: 'shop', data: ['north', 'south, east'] },
      { name: 'amount', data: [3, 4], type: 'INT32' },
    ],
  }),
)

let peers: InProcessMesh
let mesh: Mesh
let server: HttpServer
let token: string

beforeAll(async () => {
  peers = await InProcessMesh.start(1)
  const peer = peers.peers[0]!
  mesh = peer.mesh
  token = accessToken(peer.meshKey())
  server = await startHttpServer({
    mesh,
    meshId: peer.meshId,
    meshKey: () => peer.meshKey(),
    addresses: () => peer.listening(),
    open: 'read',
    at: { port: 0 },
    log: silentLogger,
    signal: new AbortController().signal,
  })
})

afterAll(async () => {
  await server[Symbol.asyncDispose]()
  await peers[Symbol.asyncDispose]()
})

/** Returns the response body, or for an error its status and message as one line. */
async function api(method: 'GET' | 'POST', path: string, query: Record<string, string>) {
  const response = await fetch(`${server.url}api/v1/${path}?${new URLSearchParams(query).toString()}`, {
    method,
    headers: { authorization: `Bearer ${token}` },
  })
  const answer = JSON.parse(await response.text())
  return response.ok ? answer : `${response.status} ${answer.error.message}`
}

async function run(code: string) {
  return await runInThisContext(`async mesh => ${code}`)(mesh)
}

/** The preview, the offered query and the offered code all give the rows of `CSV`. */
async function expectSales(path: string): Promise<void> {
  const rows = [
    ['north', '3'],
    ['south, east', '4'],
  ]
  const preview = await api('POST', 'files/preview', { path })
  expect(preview).toMatchObject({
    columns: [{ name: 'shop', type: 'VARCHAR' }, { name: 'amount' }],
    moreRows: false,
  })
  expect(preview.rows.toSorted()).toEqual(rows)
  expect(await mesh.sql(queryOf(path)).columns()).toEqual(preview.columns)
  const { format } = await api('GET', 'files', { path })
  const taken: Record<string, unknown>[] = await run(codeOf(path, format, preview.delimiter))
  expect(taken.map(({ shop, amount }) => [shop, String(amount)].join()).toSorted()).toEqual(
    rows.map(row => row.join()),
  )
}

describe('file previews and their code snippets', () => {
  // It comes first, since the jobs of other tests are listed with a delay.
  test('detect the delimiter of a TSV file without running a job', async () => {
    await mesh.fs.put('/b.tsv', 'a\tb\n1\t\n')
    expect(await api('POST', 'files/preview', { path: '/b.tsv' })).toMatchObject({
      rows: [['1', null]],
      delimiter: '\t',
    })
    expect(await mesh.jobs()).toEqual([])
  })

  const files: [string, string | Uint8Array][] = [
    ['a.tsv', 'shop\tamount\nnorth\t3\nsouth, east\t4\n'],
    ["it's *, [1] {a,b} 100%.csv.gz", gzipSync(CSV)],
    ['a.parquet', PARQUET],
    ['a.csv', CSV],
    ['semicolons.csv', 'shop;amount\r\nnorth;3\r\nsouth, east;4\r\n'],
    ['titled.csv', `# Sales\n${CSV}`],
    ['a.jsonl', JSON_LINES],
    ['a.ndjson.zst', zstdCompressSync(JSON_LINES)],
    ['array.json', `[\n${JSON_LINES.replace('\n', ',\n')}]`],
    ['a,b.pq', PARQUET],
    ['marked.csv', `\ufeff${CSV}`],
    ['utf-16.tsv', Buffer.from('\ufeffshop\tamount\r\nnorth\t3\r\nsouth, east\t4\r\n', 'utf16le')],
  ]
  test.each(files)('read %s', async (name, content) => {
    await mesh.fs.put(`/${name}`, content)
    await expectSales(`/${name}`)
  })

  test('read a Delta table without its replaced files, and the output of jobs', async () => {
    await mesh.fs.put('/sales.csv', CSV)
    await mesh.execute(
      "create table sales as from '/sales.csv' union all select 'west', 5; create or replace table sales as from sales where amount < 5",
    )
    await expectSales(tablePath('sales'))
    await mesh.sql("from '/sales.csv'").saveAsParquet('/by-amount', { partitionBy: ['amount'] })
    await expectSales('/by-amount')
    await mesh.sql("from '/sales.csv'").saveAsJsonLines('/lines')
    await expectSales('/lines')
    await mesh.sql("from '/sales.csv'").saveAsCsv('/csv', { header: true })
    await expectSales('/csv')
  })

  test('include the columns of partition folders', async () => {
    await mesh.fs.mkdir('/amount=3')
    await mesh.fs.put('/amount=3/a.csv', 'shop\nnorth\n')
    const { rows, delimiter } = await api('POST', 'files/preview', { path: '/amount=3/a.csv' })
    expect(rows).toEqual([['north', '3']])
    expect(Object.keys((await run(codeOf('/amount=3/a.csv', 'csv', delimiter)))[0])).toEqual([
      'shop',
      'amount',
    ])
  })

  test('read non-tabular files as text or bytes', async () => {
    await mesh.fs.put('/a,[b].log.gz', gzipSync('one\ntwo\n'))
    expect(await api('GET', 'files', { path: '/a,[b].log.gz' })).not.toHaveProperty('format')
    expect(await api('GET', 'files/head', { path: '/a,[b].log.gz' })).toEqual({ text: 'one\ntwo\n' })
    expect(await run(codeOf('/a,[b].log.gz', 'text'))).toEqual(['one', 'two'])
    expect((await run(codeOf('/a,[b].log.gz', 'binary')))[0]).toBe('/a,[b].log.gz')
  })

  test('report why a file cannot be previewed', async () => {
    lower(PREVIEW, { documentBytes: 10, filesMax: 0 })
    for (const [path, content, cause] of [
      ['/empty.csv', '', /^422 .*it is empty/],
      ['/cut.parquet', PARQUET.subarray(0, 50), /^422 .*cut\.parquet/],
      ['/large.json', '[{"a": 1}, {"a": 2}]', /^400 .*can only be read whole/],
      ['/minified.json', '{"features": [{"a": 1}, {"a": 2}]}', /^400 .*can only be read whole/],
      ['/wrapped.json', '{"features": [\n{"a": 1}, {"a": 2}]}', /^400 .*can only be read whole/],
      ['/latin-1.csv', Buffer.from('shop,amount\nKöln,3\n', 'latin1'), /^422 .*encoding = 'windows-1252'/],
      ['/book.xlsx', 'PK', /^400 .*a workbook can only be read whole/],
    ] as const) {
      await mesh.fs.put(path, content)
      expect(await api('POST', 'files/preview', { path })).toMatch(cause)
    }
    await mesh.fs.put('/lines.json', JSON_LINES)
    expect((await api('POST', 'files/preview', { path: '/lines.json' })).rows).toHaveLength(2)
    expect(await api('POST', 'files/preview', { path: '/' })).toMatch(
      /^400 .*depends on all of its \d+ files/,
    )
    expect(await api('POST', 'files/preview', { path: '/nothing.csv' })).toMatch(/^404/)
  })

  test("need the token, and do not read the peer's own disk", async () => {
    const folder = mkdtempSync(join(tmpdir(), 'shoal-preview-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    writeFileSync(join(folder, 'own.csv'), CSV)
    expect(await api('POST', 'files/preview', { path: `file:${folder}/own.csv` })).toMatch(/^400/)
    expect((await fetch(`${server.url}api/v1/files/preview?path=/a.tsv`, { method: 'POST' })).status).toBe(
      401,
    )
  })
})

test('sorting and filtering apply to the entire folder, across pages', async () => {
  lower(PAGE, { entriesAtOnce: 2 })
  await mesh.fs.mkdir('/sorted/c', { parents: true })
  for (const [name, bytes] of Object.entries({ 'c/in': 5, eX: 1, a: 3, dx: 9, bx: 3 }))
    await mesh.fs.put(`/sorted/${name}`, 'x'.repeat(bytes))
  for (const [at, name] of ['c', 'eX', 'a', 'dx', 'bx'].entries())
    await mesh.fs.setAttributes(`/sorted/${name}`, { modifiedMs: 1_000 * at })
  const names = async (query: Record<string, string>): Promise<string> => {
    const all: string[] = []
    for (;;) {
      const { entries, more } = await api('GET', 'files', {
        path: '/sorted',
        after: all.at(-1) ?? '',
        ...query,
      })
      for (const { name } of entries) all.push(name)
      if (!more) return all.join(' ')
    }
  }
  expect(await names({})).toBe('a bx c dx eX')
  expect(await names({ order: 'desc' })).toBe('eX dx c bx a')
  expect(await names({ sort: 'size', order: 'desc' })).toBe('dx c a bx eX')
  expect(await names({ sort: 'modified' })).toBe('c eX a dx bx')
  expect(await names({ filter: 'X' })).toBe('bx dx eX')
  expect(await names({ filter: 'x', sort: 'size' })).toBe('eX bx dx')
  expect(await api('GET', 'files', { sort: 'colour' })).toBe('400 sort must be name, size or modified')
})

test('mkdir fails with 409 if the name exists', async () => {
  expect(await api('POST', 'files/mkdir', { path: '/made' })).toMatchObject({ created: true })
  expect(await api('POST', 'files/mkdir', { path: '/made' })).toMatch(/^409/)
})

test('each deleted version of a path can be restored, but never over an existing file', async () => {
  for (const content of ['old', 'new']) {
    await mesh.fs.put('/twice', content)
    await mesh.fs.rm('/twice')
  }
  const { entries } = await api('GET', 'trash', { filter: 'TWICE' })
  const [newer, older] = entries.map(({ deletedMs }: { deletedMs: number }) => ({
    path: '/twice',
    deletedMs,
  }))
  expect(await api('POST', 'files/restore', older)).toMatchObject({ path: '/twice' })
  expect(await api('POST', 'files/restore', newer)).toMatch(/^409/)
  expect(await api('POST', 'files/restore', { ...newer, deletedMs: 'soon' })).toMatch(/^400/)
  expect(await api('POST', 'files/restore', { ...newer, target: '/other' })).toMatch(
    /^400.*only path, deletedMs, to/,
  )
  await api('POST', 'files/restore', { ...newer, to: '/other' })
  expect([await text(mesh.fs.get('/twice')), await text(mesh.fs.get('/other'))]).toEqual(['old', 'new'])
})

test('the error for a missing path names its removal in the trash, or a path that looks the same', async () => {
  const errorOf = (path: string) =>
    mesh
      .sql(`from '${path}'`)
      .collect()
      .then(String, ({ message }: Error) => message)
  const uploaded = `/Genève/${'Zürich'.normalize('NFD')}.csv`
  await mesh.fs.put(uploaded, CSV, { parents: true })
  expect(await errorOf('/Genève/Zürich.csv')).toContain(`${uploaded} looks the same`)
  expect(await errorOf('/Genève/Zü*.csv')).toContain('looks the same')
  await expect(mesh.textFile('/Genève/Zürich.csv').count()).rejects.toThrow('looks the same')
  await mesh.fs.rm('/Genève', { recursive: true })
  for (const path of [uploaded, '/Genève', '/Genève/*.csv'])
    expect(await errorOf(path)).toContain('; /Genève is in the trash')
  expect(await errorOf('/Genève/never.csv')).toBe('/Genève/never.csv does not exist')
  await mesh.execute('create table dropped (n int); drop table dropped')
  expect(await errorOf('dropped')).toContain('/tables/dropped is in the trash')
})

test('the target of a change is refused inside tables, checkpoints and temporary folders', async () => {
  await mesh.execute('create table guarded (n int)')
  const refusalAt = async (path: string) => (await api('GET', 'files/target', { path })).refusal
  for (const name of ['_delta_log', '_delta_log/new.json', 'data-1/a.parquet', 'new.csv'])
    expect(await refusalAt(`/tables/guarded/${name}`)).toContain('DROP TABLE')
  expect(await refusalAt('/tables/.checkpoints/stream')).toContain('removeStream')
  expect(await refusalAt('/.checkpoints/a')).toContain('belongs to the mesh')
  for (const path of ['/tables', '/tables/guarded', '/tables/guarded/_notes', '/absent/a'])
    expect(await refusalAt(path), path).toBeUndefined()
})

describe('a change inside a table', () => {
  const table = tablePath('served')
  const commit = `${table}/_delta_log/00000000000000000000.json`

  async function statusOf(method: string, url: string, headers = {}): Promise<number> {
    const response = await fetch(server.url + url, {
      method,
      headers: { authorization: `Bearer ${token}`, ...headers },
    })
    await response.arrayBuffer()
    return response.status
  }
  const fromPage = (method: string, url: string) => statusOf(method, url, { 'x-shoal': 'page' })

  beforeAll(async () => {
    await mesh.execute('create table served as select 7 as n')
    await mesh.fs.put('/loose', 'a')
    await mesh.fs.rm('/loose')
    await mesh.fs.put('/loose', 'b')
  })

  test.each([
    ['PUT', `webhdfs/v1${table}/a.parquet?op=CREATE&data=true`],
    ['PUT', `webhdfs/v1/loose?op=RENAME&destination=${table}/b.parquet&renameoptions=NONE`],
    ['PUT', `webhdfs/v1${commit}?op=RENAME&destination=/moved&renameoptions=NONE`],
    ['DELETE', `webhdfs/v1${table}/_delta_log?op=DELETE&recursive=true`],
    ['POST', `api/v1/files/mkdir?path=${table}/new`],
    ['POST', `api/v1/files/restore?path=/loose&to=${table}/c.parquet`],
  ])('is refused if the web UI sends it: %s %s', async (method, url) => {
    expect(await fromPage(method, url)).toBe(403)
    expect(await mesh.sql('from served').collect()).toEqual([{ n: 7 }])
  })

  test('is allowed to other clients, and the web UI can undo their removal', async () => {
    const { path } = (await mesh.fs.ls(table)).find(({ name }) => name !== '_delta_log')!
    expect(await statusOf('DELETE', `webhdfs/v1${path}?op=DELETE&recursive=true`)).toBe(200)
    expect(await fromPage('POST', `api/v1/files/restore?path=${path}`)).toBe(200)
    expect(await mesh.sql('from served').collect()).toEqual([{ n: 7 }])
  })

  test("is refused if it restores a commit of a dropped table into that table's successor", async () => {
    await mesh.execute('insert into served values (8); drop table served; create table served (n int)')
    const second = commit.replace('0.json', '1.json')
    expect(await fromPage('POST', `api/v1/files/restore?path=${second}`)).toBe(403)
  })
})
