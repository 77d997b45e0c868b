import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { hasCode } from '../../src/base/errors.ts'
import { decodeRows, encodeRows } from '../../src/rows/index.ts'
import { jsonText } from '../../src/rdd/io/formats/json-text.ts'
import { JsonLineError, parseJsonLine } from '../../src/rdd/io/formats/json-line.ts'
import { JSON_VALUE } from '../support/rdd/saved-values.ts'
import { damaged, drawn } from './fuzz-input.ts'
import type { FuzzTarget } from './target.ts'

const ANYTHING = fc.anything({
  withBigInt: true,
  withDate: true,
  withMap: true,
  withSet: true,
  withTypedArray: true,
  withSparseArray: false,
  maxDepth: 3,
})
const ROWS = fc.oneof(
  fc.array(ANYTHING, { maxLength: 8 }),
  fc.array(fc.tuple(fc.string(), fc.oneof(fc.integer(), fc.double())), { maxLength: 20 }),
  fc.array(fc.record({ id: fc.integer(), name: fc.string(), at: fc.date() }, { requiredKeys: ['id'] }), {
    maxLength: 20,
  }),
)

/** The row codec of object files, shuffles and results: corrupt bytes either decode or fail with BAD_MESSAGE. */
export const rowCodec: FuzzTarget = {
  name: 'rows',
  async play(random) {
    const encoded = encodeRows(await drawn(random, ROWS))
    try {
      decodeRows(damaged(random, encoded))
    } catch (error) {
      if (!hasCode(error, 'BAD_MESSAGE')) throw error
    }
  },
}

/** JSON lines survive a round trip, and a corrupt line either parses or fails with a JsonLineError. */
export const jsonLines: FuzzTarget = {
  name: 'json-lines',
  async play(random) {
    const value = await drawn(random, JSON_VALUE)
    const text = jsonText(value, 'fuzz')
    assert.deepEqual(parseJsonLine(text), value)
    try {
      parseJsonLine(Buffer.from(damaged(random, Buffer.from(text))).toString())
    } catch (error) {
      if (!(error instanceof JsonLineError)) throw error
    }
  },
}
