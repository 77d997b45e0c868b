import { expect, test, vi } from 'vitest'
import { preview } from '../../../../src/sql/api/preview.ts'
import { loadSnapshot } from '../../../../src/sql/delta/log/table-log.ts'
import { checkpointIfDue } from '../../../../src/sql/delta/write/checkpoint.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { comparable, expectedRows, sparkFiles } from '../../../support/sql/spark-tables.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { newConnection } from '../../../support/sql/new-connection.ts'

const FILES = sparkFiles()
const NAMES = Object.keys(FILES).flatMap(path => /^\/expected\/([^.]+)\.json$/.exec(path)?.[1] ?? [])
const GROUPS = '/tables/vectors-row-groups'

function start() {
  const mesh = createLocal({ onWarning: text => expect.fail(text) })
  for (const [path, content] of Object.entries(FILES)) mesh.files.write(path, content)
  return mesh
}

test('the fixtures contain 13 tables written by Spark', () => expect(NAMES).toHaveLength(13))

test.for(NAMES)('the table %s returns the same rows as in Spark', async name => {
  const mesh = start()
  const path = `/tables/${name}`
  const cases: { where: string; version: number | null; rows: string }[] = JSON.parse(
    String(FILES[`/expected/${name}.json`]),
  )
  for (const { where, version, rows } of cases) {
    const expected = expectedRows(FILES, rows)
    // Spark prints the shortest digits of a FLOAT.
    if (name === 'widening' && version === 1) Object.assign(expected[0]!, { f: Math.fround(0.1) })
    const from = `from '${path}' ${version === null ? '' : `at (version => ${version})`} where ${where}`
    expect(comparable(await mesh.sql(from).collect()), from).toEqual(expected)
    if (where !== 'true') continue
    expect(await mesh.sql(from).count()).toBe(expected.length)
    expect(comparable(await mesh.parquet(path, version === null ? {} : { version }).collect())).toEqual(
      expected,
    )
  }
})

test('a deletion vector applies to a file that is split among tasks', async () => {
  const mesh = start()
  const expected = expectedRows(FILES, 'vectors-row-groups.0.jsonl')
  const split = mesh.sql(`from '${GROUPS}'`, { tuning: WAYS['in place'] })
  expect(await split.getNumPartitions()).toBe(3)
  expect(await split.collect()).toEqual(expected)

  const resolve = mesh.files.resolveFiles.bind(mesh.files)
  vi.spyOn(mesh.files, 'resolveFiles').mockImplementation(async paths =>
    (await resolve(paths)).map(file => {
      if (!file.path.endsWith('.parquet')) return file
      const { blockId, bytes } = file.blocks[0]!
      const offset = bytes >> 1
      return {
        ...file,
        blocks: [
          { blockId, bytes: offset },
          { blockId, offset, bytes: bytes - offset },
        ],
      }
    }),
  )
  const halves = await mesh.parquet(GROUPS).glom().collect()
  expect(halves.filter(rows => rows.length > 0)).toHaveLength(2)
  expect(halves.flat()).toEqual(expected)
})

test('a preview has no deleted rows', async () => {
  const { rows } = await preview(
    GROUPS,
    { files: start().files, connection: newConnection() },
    AbortSignal.timeout(60_000),
  )
  expect(rows.length).toBeGreaterThan(10)
  expect(rows.map(([id]) => id)).toEqual(rows.map((_, at) => String(5 + 16 * at)))
})

test('one query can read table versions with different deletion vectors or column mappings', async () => {
  const mesh = start()
  const gone = `select id from '/tables/vectors' at (version => 2) except select id from '/tables/vectors' order by id`
  expect(await mesh.sql(gone).collect()).toEqual([10, 11, 12, 13].map(id => ({ id })))
  const notes = `select a.note as before, b.note as after
    from '/tables/mapping-name' a at (version => 1) join '/tables/mapping-name' b using (id) where id = 1`
  expect(await mesh.sql(notes).collect()).toEqual([{ before: 'dropped', after: null }])
})

test('files are skipped by the statistics of mapped columns', async () => {
  const mesh = start()
  const resolve = vi.spyOn(mesh.files, 'resolveFiles')
  expect(await mesh.sql(`select id from '/tables/mapping-id' where price > 8`).collect()).toEqual([{ id: 3 }])
  expect(
    resolve.mock.calls.flatMap(([paths]) => paths).filter(path => path.endsWith('.parquet')),
  ).toHaveLength(1)
})

test('parquet() gives widened values in the type of the table', async () => {
  const mesh = start()
  const first = (options: object) => mesh.parquet('/tables/widening', options).first()
  expect(await first({})).toMatchObject({ n: 7n, d: 1.25, whole: 3 })
  expect(await first({ integers: 'number', decimals: 'string' })).toMatchObject({
    n: 7,
    d: '1.2500',
    whole: '3.0',
  })
  // The statistics of the older file say 0.1.
  const sql = `select id from '/tables/widening' where f between 0.100000001 and 0.2`
  expect(await mesh.sql(sql).collect()).toEqual([{ id: 1 }])
})

test.for([
  ['mapping-name', 'columnMapping'],
  ['mapping-id', 'columnMapping'],
  ['v2-checkpoint-json', 'v2Checkpoint'],
  ['widening', 'typeWidening'],
])('writes to %s are rejected, and the error names the unsupported feature', async ([name, feature]) => {
  const mesh = start()
  const table = `'/tables/${name}'`
  const before = mesh.files.list('/tables')
  for (const statement of [
    `insert into ${table} from ${table}`,
    `update ${table} set id = 0`,
    `delete from ${table} where id = 2`,
    `truncate ${table}`,
    `merge into ${table} t using (select 2 as id) s on t.id = s.id when matched then delete`,
    `optimize ${table}`,
    `alter table ${table} add column more int`,
    `restore table ${table} to version as of 2`,
    `create or replace table ${table} as from ${table}`,
  ])
    await expect(mesh.execute(statement), statement).rejects.toMatchObject({
      code: 'SQL_REFUSED',
      message: expect.stringContaining(feature!),
    })
  expect(mesh.files.list('/tables')).toEqual(before)
})

test('RESTORE brings back the deletion vectors of Spark', async () => {
  const mesh = start()
  const table = `'/tables/vectors-purged'`
  await mesh.execute(`restore table ${table} to version as of 2`)
  expect(await mesh.sql(`from ${table} order by all`).collect()).toEqual(
    await mesh.sql(`from ${table} at (version => 2) order by all`).collect(),
  )
})

test.for([
  ['adds to the deletion vectors that Spark wrote', '/tables/vectors', true],
  ['rewrites a file of which Spark has deleted most rows', GROUPS, false],
] as const)('a DELETE %s', async ([, path, writesVector]) => {
  const mesh = start()
  const expected = await mesh.sql(`from '${path}' where id % 11 <> 2 order by id`).collect()
  const vectorCount = () => mesh.files.list(path).filter(file => file.endsWith('.bin')).length
  const before = vectorCount()
  await mesh.execute(`delete from '${path}' where id % 11 = 2`)
  expect(await mesh.sql(`from '${path}' order by id`).collect()).toEqual(expected)
  expect(vectorCount() > before).toBe(writesVector)
})

test('a checkpoint preserves the deletion vectors of files and tombstones', async () => {
  const { files } = start()
  const path = '/tables/vectors'
  const before = (await loadSnapshot(files, path))!
  using _now = vi.spyOn(Date, 'now').mockReturnValue(before.metadata.createdTime!)
  await checkpointIfDue(files, before, 200, 'shop=s0', {})
  const after = (await loadSnapshot(files, path, { version: before.version }))!
  expect(after.checkpointVersion).toBe(before.version)
  for (const part of ['files', 'tombstones'] as const) {
    const vectors = (snapshot: typeof before) =>
      [...snapshot[part]].map(([key, file]) => [key, file.deletionVector])
    expect(vectors(after)).toEqual(vectors(before))
  }
})

test('a running query finds deletion vectors that VACUUM has moved to the trash', async () => {
  const mesh = start()
  const path = '/tables/vectors-purged'
  const purge = `${path}/_delta_log/00000000000000000003.json`
  mesh.files.discard(purge)
  const vector = mesh.files.list(path).find(file => file.endsWith('.bin'))!
  Object.assign(mesh.files.store, { trash: async () => [{ path: vector, trashPath: '/trash/vector' }] })
  const resolve = mesh.files.resolveFiles.bind(mesh.files)
  vi.spyOn(mesh.files, 'resolveFiles').mockImplementation(async paths => {
    if (paths.includes(vector)) {
      mesh.files.write(purge, FILES[purge]!)
      mesh.files.write('/trash/vector', FILES[vector]!)
      mesh.files.discard(vector)
    }
    return await resolve(paths)
  })
  expect(await mesh.parquet(path).count()).toBe(9)
  expect(mesh.files.list(path)).not.toContain(vector)
})
