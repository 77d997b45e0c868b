import { mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { afterAll, expect, test } from 'vitest'
import { Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { ParquetFooter } from '../../../../src/rdd/io/formats/parquet/footer/parquet-footer.ts'
import { footerOf, stageParquet } from '../../../../src/sql/sources/files/staged-files.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-decompressed-'))
const judge = await Judge.open()
afterAll(() => {
  judge[Symbol.dispose]()
  folder.remove()
})

const ROWS = `select i::bigint as id, case when i % 7 > 0 then 'name ' || hash(i) % 100000000 end as name,
  [hash(i) % 10000000, null, hash(-i) % 10000000]::bigint[] as list, 'kind ' || i % 5 as kind from range(20000) t(i)`

async function written(name, options) {
  const path = join(folder.path, name)
  await judge.run(`copy (${ROWS}) to '${path}' (format parquet, row_group_size 10000, ${options})`)
  return path
}

/** Stages a local file as a worker does one that is stored in two blocks. */
function stored(original, { isLocal = true, tasksBytes = 2 ** 30, diskReserveBytes = 0 } = {}) {
  const bytes = readFileSync(original)
  const copiesDirectory = `${original}-copies`
  mkdirSync(copiesDirectory, { recursive: true })
  const blocks = [100, bytes.length - 100].map((size, at) => ({
    blockId: `${basename(original)}-${at}`,
    bytes: size,
  }))
  let fetchedBytes = 0
  const source = {
    path: original,
    sizeBytes: bytes.length,
    async *bytes(start, end) {
      fetchedBytes += end - start
      yield new Uint8Array(bytes.subarray(start, end))
    },
  }
  const pathOf = () => (isLocal ? original : `${original}-elsewhere`)
  const host = {
    native: { copiesDirectory, diskReserveBytes, workers: 1, tasksBytes, blocks: { pathOf } },
    open: () => source,
    free: ({ buffer }) => buffer.transfer(0),
    countRead() {},
  }
  let staged = 0
  async function stage(...columns) {
    const path = `${original}-${++staged}`
    const range = { start: 0, end: bytes.length }
    const { signal } = new AbortController()
    fetchedBytes = 0
    const staging = { host, signal, format: 'parquet', file: { blocks }, range, path }
    await stageParquet(staging, await footerOf(staging), new Set(columns))
    return { path, fetchedBytes }
  }
  return { source, stage, copies: () => readdirSync(copiesDirectory) }
}

async function codecOf(path, column) {
  const rows = await judge.rows(
    `select distinct compression from parquet_metadata('${path}') where column_id = ${column}`,
  )
  return rows.join()
}

function digestOf(path, columns = '*', where = 'true') {
  return judge.rows(
    `select count(*), sum(hash(t)) from (select file_row_number, ${columns} from read_parquet('${path}') where ${where}) t`,
  )
}

test.each([
  ['snappy', 'v1'],
  ['gzip', 'v1'],
  ['zstd', 'v2'],
])('a column that is read again is decompressed, and has the same rows: %s, %s', async (codec, version) => {
  const original = await written(codec, `compression ${codec}, parquet_version ${version}`)
  const { stage, copies } = stored(original)
  expect(await codecOf((await stage(0)).path, 1)).toBe(codec.toUpperCase())
  expect(await codecOf((await stage(1)).path, 1)).toBe(codec.toUpperCase())

  const again = await stage(1)
  expect(await codecOf(again.path, 1)).toBe('UNCOMPRESSED')
  expect(await digestOf(again.path, 'name')).toEqual(await digestOf(original, 'name'))

  // Most of these bytes are read for the first time.
  expect(await codecOf((await stage(0, 2, 3)).path, 1)).toBe(codec.toUpperCase())
  expect(copies()).toHaveLength(2)

  const { path } = await stage(0, 1, 2, 3)
  expect([await codecOf(path, 1), copies().length]).toEqual(['UNCOMPRESSED', 1])
  for (const where of ['true', `kind = 'kind 3'`, 'id > 15000'])
    expect(await digestOf(path, '*', where)).toEqual(await digestOf(original, '*', where))
  expect((await stage(0, 1, 2, 3)).fetchedBytes).toBe(0)
})

test('V2 data pages keep their definition levels when decompressed', async () => {
  const original = join(folder.path, 'levels')
  const data = Array.from({ length: 20_000 }, (_, at) => (at % 3 === 0 ? null : `name ${(at * 7919) ** 2}`))
  const columnData = [{ name: 'name', data, type: 'STRING' as const }]
  writeFileSync(original, new Uint8Array(parquetWriteBuffer({ columnData, pageSize: 20_000 })))
  const { stage } = stored(original)
  await stage(0)
  const { path } = await stage(0)
  expect(await codecOf(path, 0)).toContain('UNCOMPRESSED')
  expect(await digestOf(path)).toEqual(await digestOf(original))
})

test('a page that cannot be decompressed is left to DuckDB', async () => {
  const original = await written('damaged', 'compression snappy')
  const { start, end } = (await ParquetFooter.read(stored(original).source)).groups[1]!.chunks[1]!
  writeFileSync(original, readFileSync(original).fill(255, start + 1000, end))
  const { stage, copies } = stored(original)
  await stage(0, 1)
  const { path } = await stage(0, 1)
  expect(await digestOf(path, 'id')).toEqual(await digestOf(original, 'id'))
  await expect(digestOf(path, 'name')).rejects.toThrow(/snappy/i)
  expect(copies()).toHaveLength(1)
  expect(statSync(path).nlink).toBe(3)
})

test.each([
  ['remote blocks', { isLocal: false }],
  ['little memory', { tasksBytes: 2 ** 20 }],
  ['a full disk', { diskReserveBytes: 2 ** 60 }],
])('with %s, the cached copy stays compressed', async (name, options) => {
  const { stage } = stored(await written(name, 'compression snappy'), options)
  await stage(1)
  const { path, fetchedBytes } = await stage(1)
  expect([await codecOf(path, 1), fetchedBytes]).toEqual(['SNAPPY', 0])
})

test('a footer retains only its own bytes', async () => {
  const read = await ParquetFooter.readLocal(await written('footer', 'compression snappy'))
  for (const { bytes } of [read, ParquetFooter.withoutBloomFilters(read.bytes)])
    expect(bytes.buffer.byteLength).toBe(bytes.length)
})
