import { text } from 'node:stream/consumers'
import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { IncomingFile } from '../../../src/rdd/dataset/actions/incoming-file.ts'

/** @param attempts The pieces of each, between bars. A bar at the end marks the end of the file. */
async function received(attempts: string[]): Promise<string> {
  const file = new IncomingFile()
  const all = text(file.bytes).catch(String)
  for (const attempt of attempts) {
    let before = ''
    for (const piece of attempt.split('|')) {
      await file.offer({ at: before.length, checksum: crc32(before), bytes: Buffer.from(piece) })
      before += piece
    }
  }
  await file.complete(Promise.resolve())
  return await all
}

test.each(['ab|cd|ef|', 'a|bcde|f|', 'abcdef|'])('the attempt %s continues an earlier one', async again => {
  expect(await received(['ab|cd', again])).toBe('abcdef')
})

test.each(['xb|cd|ef|', 'abcxef|', 'abc|'])('the attempt %s contradicts an earlier one', async again => {
  expect(await received(['ab|cd', again])).toMatch('gave other rows')
})

test('a file that is complete stays as it is', async () => {
  expect(await received(['ab|', 'xyz|'])).toBe('ab')
})

test('a task that sends nothing has an empty file, which contradicts an earlier attempt', async () => {
  expect(await received([])).toBe('')
  expect(await received(['ab'])).toMatch('gave other rows')
})
