import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** Files that other programs wrote. */
const FIXTURES = join(import.meta.dirname, '../../../fixtures/parquet')

const read = (name: string, options = {}) => {
  const file = readFileSync(join(FIXTURES, `${name}.parquet`))
  return createLocal({ files: { '/f': file } })
    .parquet('/f', options)
    .collect()
}

describe('Parquet files written by other programs', () => {
  test('decimals are read as the nearest number, or as strings with decimals: string', async () => {
    expect(await read('price')).toEqual([{ price: 0.57 }, { price: 1.13 }, { price: 19.99 }])
    expect(await read('price', { decimals: 'string' })).toEqual([
      { price: '0.57' },
      { price: '1.13' },
      { price: '19.99' },
    ])
  })

  test('a decimal too precise for a number is rejected, but can be read as a string', async () => {
    await expect(read('long-decimal')).rejects.toThrow(/"total" has 9999999999999999.99/)
    expect(await read('long-decimal', { decimals: 'string' })).toEqual([{ total: '9999999999999999.99' }])
  })

  test('binary columns are read as bytes, or as text with binary: string', async () => {
    expect(await read('bytes')).toEqual([{ raw: Uint8Array.of(0, 0xff, 0x80) }])
    expect(await read('bytes', { binary: 'string' })).toEqual([{ raw: '\0\ufffd\ufffd' }])
  })

  test('a list that is missing is null', async () => {
    expect(await read('null-list')).toEqual([
      { id: 1, tags: ['a'] },
      { id: 2, tags: null },
    ])
  })

  test('64-bit integers are read as bigints, or as numbers with integers: number', async () => {
    expect(await read('int64')).toEqual([{ id: 1n }, { id: 2n }])
    expect(await read('int64', { integers: 'number' })).toEqual([{ id: 1 }, { id: 2 }])
  })

  test('LZ4 is decompressed', async () => {
    expect(await read('lz4')).toEqual([{ id: 1 }, { id: 2 }])
  })
})
