import { expect, test } from 'vitest'
import { ByteWriter } from '../../../src/rows/codec/byte-writer.ts'
import { decodeRows, encodeRows } from '../../../src/rows/index.ts'

test('the bytes are the same, whichever write makes the buffer grow', () => {
  const written = (capacityBytes: number) => {
    const writer = new ByteWriter(capacityBytes)
    writer.byte(1)
    writer.uint16(2)
    writer.uint32(3)
    writer.float64(4)
    for (const view of ['uint8Array', 'uint16Array', 'uint32Array', 'int32Array', 'float64Array'] as const) {
      writer[view](2).fill(5)
    }
    return writer.copy()
  }
  for (let capacity = 0; capacity < 64; capacity++) expect(written(capacity)).toEqual(written(1_000))
})

test('a row with more than a megabyte of numbers is serialized', () => {
  const row = Array.from({ length: 200_000 }, (_, i) => i + 0.5)
  expect(decodeRows(encodeRows([row])).join()).toBe(row.join())
})
