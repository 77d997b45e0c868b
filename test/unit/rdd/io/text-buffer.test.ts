import { expect, test } from 'vitest'
import { TextBuffer } from '../../../../src/rdd/io/formats/text-buffer.ts'

test('TextBuffer keeps encoded strings of any size intact until clear(), then reuses its memory', () => {
  const buffer = new TextBuffer()
  const texts = ['a', '€'.repeat(5), '😀\ud800', 'é'.repeat(3_000_000), '€'.repeat(1_000), 'z']
  const encoded = texts.map(text => buffer.encode(text))
  expect(encoded.map((bytes, i) => Buffer.from(texts[i]!).equals(bytes))).toEqual(texts.map(() => true))
  buffer.clear()
  expect(buffer.encode('b').buffer).toBe(encoded.at(-1)!.buffer)
})
