import { expect, test } from 'vitest'
import { Judge } from '../../../../scripts/bench/tpch/judge.ts'
import { ParquetFooter } from '../../../../src/rdd/io/formats/parquet/footer/parquet-footer.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const ROWS = 20_000
const LONG = `repeat(md5((i % 5)::text), 125)`

test.for([
  ['short texts in lists of structs', `{commits: [{author: {name: 'n' || k}} for k in range(i % 5)]}`, 12],
  ['integers in lists of structs', `{commits: [{author: {age: k}} for k in range(i % 5)]}`, 16],
  ['short runs between NULLs', `if(i % 8 < 4, null, 'n' || i // 8 % 2)`, 4],
  ['a few long texts', LONG, 4_000],
  ['long texts in structs', `{a: ${LONG}}`, 4_000],
  ['long texts in lists', `[${LONG}]`, 4_000],
  ['long texts in lists of structs', `{a: [{b: ${LONG}} for k in range(i % 5)]}`, 8_000],
  ['long texts without bounds in lists', `[repeat('é', 2000) || i % 5]`, 4_000],
  [
    'short texts in lists, with a rare long one',
    `[if(i = 1, repeat('z', 300), 'n' || k) for k in range(i % 5)]`,
    12,
  ],
] as const)(
  'the size of dictionary-encoded values is estimated within a factor of two: %s',
  async ([, value, rowBytes]) => {
    using judge = await Judge.open()
    await using folder = await tempFolder('decoded-size')
    const path = `${folder.path}/t.parquet`
    await judge.run(`copy (select ${value} as v from range(${ROWS}) r(i)) to '${path}' (compression zstd)`)
    const { groups } = await ParquetFooter.readLocal(path)
    const estimated = groups[0]!.chunks[0]!.decodedBytes / ROWS
    expect(estimated).toBeGreaterThan(rowBytes / 2)
    expect(estimated).toBeLessThan(rowBytes * 2)
  },
)
