import { readFileSync, statSync } from 'node:fs'
import { expect, test } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { literalList } from '../../../../src/sql/duckdb/sql-text.ts'
import { BucketFiles } from '../../../../src/sql/execution/bucket-files.ts'

const FORMAT = 'format parquet, compression uncompressed, write_bloom_filter false, parquet_version v2'

test.for([
  { title: 'small files become one', rows: [3, 1, 5], files: 1 },
  { title: 'a large file stays between them', rows: [3, 1, 9_000, 5, 2], files: 3 },
  { title: 'a small file in several pieces stays alone', rows: [3, 500, 1], pieceBytes: 4_000, files: 3 },
  { title: 'a concatenation is bounded', rows: Array.from({ length: 30 }, () => 3_000), files: 2 },
  { title: 'files of another writer stay apart', rows: [3, 1, 5], otherFrom: 2, files: 2 },
])('$title, and the rows keep their order', async ({ rows, files, pieceBytes = 2 ** 20, otherFrom = 99 }) => {
  await using database = await Database.open({})
  const bucket = new BucketFiles(() => database.newPath())
  const originals: string[] = []
  for (const [map, count] of rows.entries()) {
    const path = database.newPath()
    const select = `select ${map} as map, hash(i) h, [i, null] list, {text: 'a' || i} nested from range(${count}) r(i)`
    await database.run(
      `copy (${select}) to '${path}' (${FORMAT}, kv_metadata {writer: '${map < otherFrom}'})`,
    )
    originals.push(path)
    const content = readFileSync(path)
    for (let at = 0; at < content.length; at += pieceBytes) bucket.add(content.subarray(at, at + pieceBytes))
    content.fill(0)
    bucket.add(new Uint8Array())
  }
  const written = bucket.end()
  expect(written.map(({ bytes }) => bytes)).toEqual(written.map(({ path }) => statSync(path).size))
  expect(written).toHaveLength(files)
  const digestOf = (paths: string[]) =>
    database.rows(
      `select md5(string_agg(t::text)), max(map) from read_parquet(${literalList(paths)}) t where map > 0`,
    )
  expect(await digestOf(written.map(({ path }) => path))).toEqual(await digestOf(originals))
})
