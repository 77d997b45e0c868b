import { ByteWriter } from 'hyparquet-writer'
import { writeRleBitPackedHybrid } from 'hyparquet-writer/src/encoding.js'
import { expect, test } from 'vitest'
import { below, seededRandom } from '../../../../src/base/random.ts'
import { writeHybrid, writeLevels } from '../../../../src/rdd/io/formats/parquet/writer/hybrid-runs.ts'

/** The buffer is small and has been used, like the one that all pages share. */
function written(write: (out: ByteWriter) => unknown): Uint8Array {
  const out = new ByteWriter(64)
  new Uint8Array(out.buffer).fill(0xff)
  write(out)
  expect(out.offset).toBe(out.index)
  return out.getBytes()
}

test.for([1, 3, 8, 9, 18, 24])('values of %i bits get the bytes that hyparquet-writer gives them', width => {
  const random = seededRandom(width)
  for (let runs = 0; runs < 20; runs++) {
    const run = (): number[] =>
      new Array<number>(1 + below(random, 2) * below(random, 20)).fill(below(random, 2 ** width))
    const values = Uint32Array.from(Array.from({ length: runs }, run).flat())
    expect(written(out => writeHybrid(out, values, width))).toEqual(
      written(out => writeRleBitPackedHybrid(out, values, width)),
    )
    const levels = new Uint32Array(runs).fill(width)
    expect(written(out => writeLevels(out, levels, width, true))).toEqual(
      written(out => writeLevels(out, levels, width)),
    )
  }
})
