import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { FileHolds } from '../../../../../src/node/client/files/file-holds.ts'
import { SESSION_FILES } from '../../../../../src/node/config.ts'

test('a loop that allocates little still ends the holds of its earlier batches', async () => {
  const discarded: string[] = []
  let paths = 0
  const store = { newResultPath: () => `/${paths++}`, discard: path => discarded.push(path) }
  const holds = new FileHolds({ async callAttached() {} }, store)
  await holds.hold(['a'.repeat(32)], [store], {})
  await holds.hold(['b'.repeat(32)], [{}], {})
  await setImmediate()
  const laterMs = Date.now() + SESSION_FILES.holdCollectionMs
  using _ = vi.spyOn(Date, 'now').mockReturnValue(laterMs)
  await holds.hold(['c'.repeat(32)], [holds], {})
  await expect.poll(() => discarded, { timeout: 4_000 }).toEqual(['/1'])
})
