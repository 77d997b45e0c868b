import { statSync } from 'node:fs'
import { expect, test } from 'vitest'
import { splitFile } from '../../../../src/rdd/io/formats/parquet/rewrite/split-file.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { reader } from '../../../../src/sql/duckdb/sql-text.ts'

test('a large file is split into valid ones with the same rows, order and Bloom filters', async () => {
  await using database = await Database.open({})
  const path = database.newPath()
  await database.run(`copy (select i, md5((i // 500)::text) as key, (i % 7)::double as d, [{a: i}] as l from range(40000) t(i))
    to '${path}' (format parquet, row_group_size 2048)`)
  const { size } = statSync(path)
  const split = bytes => Array.fromAsync(splitFile(path, bytes, () => database.newPath()))
  expect(await split(size)).toEqual([path])

  const parts = await split(size / 2.5)
  expect(parts.map(part => statSync(part).size < size / 2.5)).toEqual([true, true, true])
  const digest = paths =>
    database.rows(
      `select md5(string_agg(t::text)), count(*) filter (d = 3) from ${reader('parquet', paths, [])} t`,
    )
  expect(await digest(parts)).toEqual(await digest([path]))
  expect(
    await database.rows(
      `select count(*) from ${reader('parquet', parts, [])} where d = 3 and key = md5('70')`,
    ),
  ).toEqual([[71n]])
  const probed = await database.rows(
    `select count(*) from parquet_bloom_probe('${parts[2]}', 'key', md5('70')) where not bloom_filter_excludes`,
  )
  expect(probed).toEqual([[1n]])
  const offsets = `select min(bloom_filter_offset) > 0 from parquet_metadata('${parts[2]}') where path_in_schema = 'd'`
  expect(await database.rows(offsets)).toEqual([[true]])
})
