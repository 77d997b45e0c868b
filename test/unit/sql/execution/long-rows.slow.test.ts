import { readFile } from 'node:fs/promises'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const SMALL_TASK_BYTES = 96 * 2 ** 20
const SMALL_PLAN = { taskBytes: 8 * 2 ** 20 }

/** The files of a context: a query's rows, as DuckDB writes them. */
async function filesOf(sql) {
  using judge = await Judge.open()
  await using folder = await tempFolder('long-rows')
  await judge.run(`copy (${sql}) to '${folder.path}/t.parquet' (compression zstd)`)
  return { '/t.parquet': await readFile(`${folder.path}/t.parquet`) }
}

const texts = (rows, bytes, distinct = rows) =>
  `select range::int as id, repeat(md5((range % ${distinct})::varchar), ${bytes / 32}) as body from range(${rows})`

test('one large row group is divided among the workers, and its rows keep their order', async () => {
  await using mesh = createLocal({
    files: await filesOf(texts(600, 32_000)),
    workers: async () => new Map([['a', 4]]),
  })
  const table = mesh.sql(`select id from '/t.parquet' where body[:32] = md5(id::varchar)`, {
    tuning: { wholeBytes: 0, parts: 4 },
  })
  expect(await table.getNumPartitions()).toBe(4)
  expect((await table.collect()).map(({ id }) => id)).toEqual([...Array(600).keys()])
})

test('a sort is planned from the decoded size of a dictionary-encoded column', async () => {
  const files = await filesOf(texts(1_500, 32_000, 5))
  expect(files['/t.parquet'].length).toBeLessThan(20_000)
  await using mesh = createLocal({ files, memoryLimitBytes: SMALL_TASK_BYTES })
  await mesh.sql(`from '/t.parquet' order by id desc`).saveAsParquet('/sorted')
  const rows = await mesh.sql(`select id from '/sorted' where body[:32] = md5((id % 5)::varchar)`).collect()
  expect(rows.map(({ id }) => id)).toEqual([...Array(1_500).keys()].reverse())
})

test('a scan that runs in slices keeps the first row of each key', async () => {
  await using mesh = createLocal({
    files: await filesOf(texts(5_000, 32_000, 2_300)),
    memoryLimitBytes: SMALL_TASK_BYTES,
  })
  const ids = await mesh
    .sql(`select distinct on (body) * from '/t.parquet'`, { tuning: { parts: 2 } })
    .map(({ id }) => id)
    .collect()
  expect(ids.sort((a, b) => a - b)).toEqual([...Array(2_300).keys()])
})

test.for(['', 'distinct'])('select %s with a LIMIT of many long rows is sorted by range', async distinct => {
  await using mesh = createLocal({ files: await filesOf(texts(300, 16_000)), onWarning() {} })
  const table = mesh.sql(`select ${distinct} * from '/t.parquet' order by id desc limit 200 offset 10`, {
    tuning: SMALL_PLAN,
  })
  expect((await table.steps({ analyze: true })).at(-1).how).toBe('by range')
  expect(await table.map(({ id }) => id).collect()).toEqual(Array.from({ length: 200 }, (_, at) => 289 - at))
})

test('long keys are sorted whole, and a plan says if their common prefix leaves them in one task', async () => {
  await using mesh = createLocal({ files: await filesOf(texts(300, 16_000)), onWarning() {} })
  const sorted = key => mesh.sql(`from '/t.parquet' order by ${key} desc`, { tuning: SMALL_PLAN })
  const prefixed = `(repeat('é', 2000) || body)`
  expect(await sorted(prefixed).explain({ analyze: true })).toContain('sort by a part that differs')
  expect(await sorted(`${prefixed}[2001:]`).getNumPartitions()).toBeGreaterThan(2)
  for (const key of [prefixed, `${prefixed}[2001:]`, 'encode(body)']) {
    const digests = await sorted(key)
      .map(({ body }) => body.slice(0, 32))
      .collect()
    expect(digests).toEqual([...new Set(digests)].sort((a, b) => (a < b ? 1 : -1)))
    expect(digests).toHaveLength(300)
  }
})

test('compressed JSON lines that are long are deduplicated in slices, and errors keep their line', async () => {
  const lines = Array.from({ length: 2_500 }, (_, id) =>
    JSON.stringify({ id, body: String(id % 2_300).padEnd(32_000) }),
  )
  const files = {
    '/good.jsonl.gz': gzipSync(lines.join('\n'), { level: 0 }),
    '/bad.jsonl.gz': gzipSync(lines.with(2_400, '{"id":1.5}').join('\n'), { level: 0 }),
  }
  await using mesh = createLocal({ files, memoryLimitBytes: SMALL_TASK_BYTES, onWarning() {} })
  const idsOf = name =>
    mesh
      .sql(`select distinct on (body) * from read_json('/${name}.jsonl.gz', sample_size = 100)`)
      .map(({ id }) => Number(id))
      .collect()
  expect((await idsOf('good')).sort((a, b) => a - b)).toEqual([...Array(2_300).keys()])
  await expect(idsOf('bad')).rejects.toThrow(/line 2,?401/)
})

test('long lists reach JavaScript whole and in order, although a vector is converted in parts', async () => {
  await using mesh = createLocal()
  const rows = mesh.sql(
    `select i::int as id, if(i % 9 = 0, null, [(i + k / 2)::float for k in range(900)]) as v from range(700) t(i)`,
  )
  expect(await rows.map(({ id, v }) => [id, v?.[0], v?.at(-1)]).collect()).toEqual(
    Array.from({ length: 700 }, (_, id) =>
      id % 9 === 0 ? [id, undefined, undefined] : [id, id, id + 449.5],
    ),
  )
})

test('a file whose encoding DuckDB lacks is read, and so is its copy', async () => {
  const content = await readFile(`${import.meta.dirname}/../../../fixtures/split-integers.parquet`)
  await using mesh = createLocal({ files: { '/t.parquet': content } })
  expect(await mesh.sql(`from '/t.parquet'`).collect()).toEqual([{ id: 1n }, { id: 2n }, { id: 3n }])
  await mesh.parquet('/t.parquet').saveAsParquet('/copy')
  expect(await mesh.sql(`from '/copy'`).collect()).toEqual([{ id: 1n }, { id: 2n }, { id: 3n }])
})

test.for([
  ['value', texts(1, 48_000_000), SMALL_TASK_BYTES],
  ['page', texts(650, 160_000), SMALL_TASK_BYTES / 2],
])('a %s that cannot fit fails with its column and the memory that is enough', async ([, sql, tooLittle]) => {
  const files = await filesOf(sql)
  const copy = async memoryLimitBytes => {
    await using mesh = createLocal({ files, memoryLimitBytes })
    await mesh.sql(`from '/t.parquet'`).saveAsParquet('/copy')
    return await mesh.sql(`select bool_and(body[:32] = md5(id::varchar)) as "isRight" from '/copy'`).first()
  }
  const error = await copy(tooLittle).catch(error => error)
  expect(error).toMatchObject({
    code: 'TASK_MEMORY',
    message: expect.stringMatching(/"body".*--memory \d+mb/),
  })
  expect(await copy(Number(/memoryLimitBytes: (\d+)/.exec(error.message)[1]))).toEqual({ isRight: true })
})
