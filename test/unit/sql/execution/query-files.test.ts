import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readdirSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { afterAll, expect, test, vi } from 'vitest'
import { ShoalError } from '../../../../src/base/errors.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { sweepCopies } from '../../../../src/sql/duckdb/parquet/copy-cache.ts'
import { parseFragment } from '../../../../src/sql/duckdb/typed-plan.ts'
import { InputViews } from '../../../../src/sql/execution/input-views.ts'
import { FetchLimitExceeded, QueryFiles } from '../../../../src/sql/execution/query-files.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { fragmentOf } from '../../../../src/sql/planner/steps/fragment-of.ts'
import { allOf, wholeStep } from '../../../../src/sql/planner/steps/step.ts'
import { plainSettings } from '../../../../src/sql/query/computed-source.ts'
import { filesSource } from '../../../../src/sql/sources/files-source.ts'
import { newConnection } from '../../../support/sql/new-connection.ts'

function parquet(...data: number[]): Buffer {
  return Buffer.from(parquetWriteBuffer({ columnData: [{ name: 'n', type: 'INT32', data }] }))
}

const ONE = parquet(1, 2, 3)
const local = createLocal({
  files: { '/one.parquet': ONE, '/small/a.parquet': parquet(10), '/small/b.parquet': parquet(20) },
})
const { signal } = new AbortController()
const folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-query-files-'))
afterAll(() => folder.remove())

function hostOf(files: QueryFiles, fetchBytesMax = Infinity) {
  return files.host({
    resolver: local.files,
    memoryBytes: 2 ** 28,
    fetchBytesMax,
    warn() {},
    countRead() {},
    signal,
  })
}

/** Runs `select` over the files at `path`, which it calls t. */
async function query(files: QueryFiles, path: string, fetchBytesMax?: number, select = 'sum(n)::int from t') {
  const host = hostOf(files, fetchBytesMax)
  await using database = await Database.open({ prefix: host.native.pathPrefix })
  const lookup = { resolver: local.files, connection: newConnection(), database, warn() {} }
  const { relation } = await (
    await filesSource({ paths: [path] }, lookup)
  ).relation({ runsJobs: false, options: {} })
  const { columns } = relation
  const step = wholeStep('', '', columns, [allOf({ name: 't', columns }, relation)])
  const { fragment } = fragmentOf(step, { kind: 'rows', options: {} }, plainSettings())
  const [input] = await new InputViews(database, parseFragment(fragment), host, signal).stage(false)
  const sql = select.replace('$sandbox', database.directory())
  return (await database.rows(`with t as (${input.sqlOf(input.files)}) select ${sql}`))[0][0]
}

test.for([
  ['/one.parquet', 6],
  ['/small', 30],
])('a program fetches %s once, and again after ten minutes', async ([path, sum]) => {
  const files = new QueryFiles()
  await expect(query(files, path, 0)).rejects.toThrow(FetchLimitExceeded)
  expect(await query(files, path)).toBe(sum)
  expect(await query(files, path, 0)).toBe(sum)

  const { copiesDirectory } = hostOf(files).native
  for (const name of readdirSync(copiesDirectory)) utimesSync(join(copiesDirectory, name), 0, 0)
  await sweepCopies(copiesDirectory, Infinity)
  await expect(query(files, path, 0)).rejects.toThrow(FetchLimitExceeded)
  expect(await query(files, path)).toBe(sum)
  files.close()
})

test('the copies of a program are private, and go at close', async () => {
  const [closed, open] = [new QueryFiles(), new QueryFiles()]
  const folders = [closed, open].map(files => hostOf(files).native.copiesDirectory)
  const modes = () => folders.map(path => statSync(path, { throwIfNoEntry: false })?.mode & 0o777)
  for (const files of [closed, open]) await query(files, '/small')
  expect(modes()).toEqual([0o700, 0o700])
  closed.close()
  expect(await query(closed, '/small')).toBe(30)
  expect(modes()).toEqual([0, 0o700])
  open.close()
})

test('they go at exit too', async () => {
  const program = `import { existsSync } from 'node:fs'
    import { QueryFiles } from '${new URL('../../../../src/sql/execution/query-files.ts', import.meta.url).href}'
    const { copiesDirectory } = new QueryFiles().host({}).native
    console.log(JSON.stringify([copiesDirectory, existsSync(copiesDirectory)]))`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  const [path, hasExisted] = JSON.parse(stdout)
  expect([hasExisted, statSync(path, { throwIfNoEntry: false })]).toEqual([true, undefined])
})

test('a query reaches neither the cache nor the files of the query before it', async () => {
  const files = new QueryFiles()
  await query(files, '/small')
  expect(await query(files, '/one.parquet', Infinity, `count(*)::int from glob('$sandbox/**')`)).toBe(1)
  const { copiesDirectory } = hostOf(files).native
  const copy = join(copiesDirectory, readdirSync(copiesDirectory)[0])
  for (const source of [`glob('${copiesDirectory}/*')`, `read_parquet('${copy}')`])
    await expect(query(files, '/one.parquet', 0, `* from ${source}`)).rejects.toThrow(
      /disabled by configuration/,
    )
  files.close()
})

test('a block of the peer is read in place and not kept, and a damaged one is fetched instead', async () => {
  const copiesDirectory = join(folder.path, 'copies')
  mkdirSync(copiesDirectory)
  const block = join(folder.path, 'block')
  writeFileSync(block, ONE)
  const read = vi.fn(() => [ONE])
  const blocks = { pathOf: () => block, read }
  const files = new QueryFiles({
    pathPrefix: join(folder.path, 'q-'),
    copiesDirectory,
    diskReserveBytes: 0,
    blocks,
  })
  for (let run = 0; run < 2; run++) expect(await query(files, '/one.parquet', 0)).toBe(6)
  expect([read.mock.calls.length, statSync(block).nlink, readdirSync(copiesDirectory)]).toEqual([1, 1, []])

  writeFileSync(block, parquet(7, 8, 9))
  utimesSync(block, 0, 0)
  read.mockImplementation(() => {
    throw new ShoalError('CORRUPT_REPLICA', { block, peer: 'ada' })
  })
  expect(await query(files, '/one.parquet')).toBe(6)
})
