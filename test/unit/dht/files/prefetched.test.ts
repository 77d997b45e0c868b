import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { prefetched } from '../../../../src/dht/files/prefetched.ts'

/** Ranges of these sizes, read ten bytes ahead. Each gives its number, one byte at a time. */
function reading(sizes: number[], failing?: number) {
  const opened = new Set<number>()
  async function* open({ number, end }: { number: number; end: number }): AsyncGenerator<Uint8Array, void> {
    opened.add(number)
    try {
      if (number === failing) throw new Error('no holder')
      for (let at = 0; at < end; at++) yield Uint8Array.of(number)
    } finally {
      opened.delete(number)
    }
  }
  const ranges = sizes.map((end, number) => ({ number, start: 0, end }))
  return { opened, chunks: prefetched(ranges, open, 10) }
}

test('up to four small ranges are opened at once, and closed when the reader stops', async () => {
  const { opened, chunks } = reading([2, 1, 1, 1, 1, 1])
  await chunks.next()
  expect([...opened]).toEqual([0, 1, 2, 3])
  await chunks.return()
  await setImmediate()
  expect([...opened]).toEqual([])
})

test('a range is opened only when it is within the prefetch window', async () => {
  const { opened, chunks } = reading([12, 20, 1])
  await chunks.next()
  expect([...opened]).toEqual([0])
  await chunks.next()
  expect([...opened]).toEqual([0, 1])
})

test('bytes come in order, and an error comes after the bytes before it', async () => {
  const bytes: number[] = []
  const read = async (): Promise<void> => {
    for await (const chunk of reading([2, 1, 1, 1, 2, 1, 1], 5).chunks) bytes.push(...chunk)
  }
  await expect(read()).rejects.toThrow('no holder')
  expect(bytes).toEqual([0, 0, 1, 2, 3, 4, 4])
})
