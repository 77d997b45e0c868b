import { expect, test } from 'vitest'
import { textDecoderOf } from '../../../../src/rdd/io/formats/stored-values.ts'
import { collectGarbage } from '../../../support/garbage.ts'

test.each([12, 13, 100])('a string of %i characters does not keep its page alive', async length => {
  const heapBytes = async (): Promise<number> => {
    await collectGarbage()
    return process.memoryUsage().heapUsed
  }
  const page = Buffer.alloc(2 ** 19, 'a')
  const before = await heapBytes()
  const kept = Array.from({ length: 64 }, () => textDecoderOf(page)(1, 1 + length))
  expect((await heapBytes()) - before).toBeLessThan(16 * page.length)
  expect(kept[0]).toBe('a'.repeat(length))
})
