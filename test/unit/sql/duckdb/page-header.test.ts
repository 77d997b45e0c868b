import { expect, test } from 'vitest'
import { pageHeader } from '../../../../src/rdd/io/formats/parquet/rewrite/page-header.ts'
import { ThriftReader } from '../../../../src/rdd/io/formats/parquet/footer/thrift-reader.ts'

/** In Thrift's compact protocol: 40 bytes that are compressed to 30. */
const SIZES = '1550 153c'
/** Ten values and three encodings. */
const V1 = '1514 1500 1506 1506'
/** No nulls, and values from 1 to 10. PyArrow writes page statistics, and DuckDB does not. */
const STATISTICS = '3600 2804 0a000000 1804 01000000 00'

test.each([
  ['V1', `1500 ${SIZES} 2c ${V1} 00 00`, 0],
  ['V1 with statistics', `1500 ${SIZES} 2c ${V1} 1c ${STATISTICS} 00 00`, 0],
  ['V2 with statistics', `1506 ${SIZES} 5c 1514 1500 1514 1500 1504 1506 11 1c ${STATISTICS} 00 00`, 5],
  ['V2 without compression', `1506 ${SIZES} 5c 1514 1500 1514 1500 1504 1506 12 00 00`, 30],
])('reads the header of a data page: %s', (_name, hex, plainBytes) => {
  const stored = Buffer.from(hex.replaceAll(' ', ''), 'hex')
  const reader = new ThriftReader(stored)
  expect(pageHeader(reader, stored)).toMatchObject({
    bytes: 30,
    uncompressedBytes: 40,
    values: 10,
    plainBytes,
  })
  expect(reader.at).toBe(stored.length)
})
