import { readdirSync, readFileSync } from 'node:fs'
import { parquetWriteFile } from 'hyparquet-writer'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { ParquetFooter } from '../../../../src/rdd/io/formats/parquet/footer/parquet-footer.ts'
import { stageInBatches } from '../../../../src/sql/sources/parquet/staged-batches.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

/** DuckDB must read the same types and values from a file that was rewritten in batches as from the original. */

const FIXTURES = `${import.meta.dirname}/../../../fixtures/parquet`
let judge, folder
let files = 0
const newPath = () => `${folder.path}/${files++}.parquet`

beforeAll(async () => {
  judge = await Judge.open()
  folder = await tempFolder('batches')
  await judge.run(`
    create table t as select id, nullif(id % 3 = 0, id % 5 = 0) as b, (id % 200 - 100)::tinyint as i, (4294967295 - id)::uinteger as u,
      (18446744073709551615 - id)::ubigint as ub, ['-0.0', 'nan', '-inf', null, id::varchar][id % 5 + 1]::float as f, id / 7 as d,
      (id / 100)::decimal(30, 2) as wide, md5(id::varchar)::uuid as uuid, to_days(id::int) as days, make_timestamp_ns(id) as ns,
      nullif(repeat('é', id % 9), 'é') as repeated, md5(id::varchar) as s, unhex(md5(id::varchar)) as bytes, null::int as nothing,
      [[], null, [[id, null], null, []]][id % 3 + 1] as lists, map {'k' || id: {a: id, b: ['x']}} as m from range(4500) r(id)`)
})
afterAll(async () => {
  judge[Symbol.dispose]()
  await folder[Symbol.asyncDispose]()
})

/** Returns a reader of the rewritten files, and the bytes that were fetched for them. */
async function rewritten(path, { columns, rows } = {}) {
  const content = readFileSync(path)
  const footer = await ParquetFooter.readLocal(path)
  let fetchedBytes = 0
  async function* bytes(start, end) {
    fetchedBytes += end - start
    yield content.subarray(start, end)
  }
  const host = {
    native: { workers: 1, tasksBytes: 0, diskReserveBytes: 0 },
    open: () => ({ path, sizeBytes: content.length, bytes }),
    awaitMemory: async () => true,
  }
  const original = {
    host,
    signal: new AbortController().signal,
    file: { path },
    range: { start: 0, end: Infinity },
  }
  const selection = { footer, rows, columns: new Set(columns ?? footer.names().keys()) }
  const staged = await stageInBatches(original, selection, newPath)
  return { from: `read_parquet(['${staged.map(each => each.path).join(`', '`)}'])`, fetchedBytes }
}

const digest = sql =>
  judge.rows(`select any_value(typeof(r)), md5(string_agg(r::varchar)), count(*) from (${sql}) r`)

test.for([
  'compression snappy',
  'compression zstd, parquet_version v2',
  'compression lz4',
  'compression uncompressed',
])('all types survive, also in some columns and rows: %s', async options => {
  const path = newPath()
  await judge.run(`copy t to '${path}' (${options})`)
  expect(await digest(`from ${(await rewritten(path)).from}`)).toEqual(await digest(`from '${path}'`))
  const { from } = await rewritten(path, { columns: [11, 15], rows: { start: 2_100, end: 4_400 } })
  expect(await digest(`select repeated, lists from ${from}`)).toEqual(
    await digest(`select repeated, lists from '${path}' where id between 2100 and 4399`),
  )
})

test.for(readdirSync(FIXTURES).filter(name => name.endsWith('.parquet')))(
  'a file of another writer survives: %s',
  async name => {
    const path = `${FIXTURES}/${name}`
    expect(await digest(`from ${(await rewritten(path)).from}`)).toEqual(await digest(`from '${path}'`))
  },
)

test('the pages before the wanted rows are not fetched', async () => {
  const path = newPath()
  const data = Array.from({ length: 2_000 }, (_, id) => String(id).padEnd(10_000, 'x'))
  parquetWriteFile({
    filename: path,
    columnData: [{ name: 's', data }],
    codec: 'UNCOMPRESSED',
    rowGroupSize: 2_000,
  })
  const { from, fetchedBytes } = await rewritten(path, { rows: { start: 1_850, end: 2_000 } })
  expect(await digest(`from ${from}`)).toEqual(await digest(`from '${path}' offset 1850`))
  expect(fetchedBytes).toBeLessThan(10e6)
})
