import * as fc from 'fast-check'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { textBytes } from '../../../src/base/content/text-bytes.ts'
import { decompressStream } from '../../../src/base/content/decompress-stream.ts'

const SKIPPABLE = Buffer.from([0x5a, 0x2a, 0x4d, 0x18, 3, 0, 0, 0, 1, 2, 3])

async function* inPieces(bytes: Buffer, sizes = [bytes.length]) {
  for (let at = 0, i = 0; at < bytes.length; i++) {
    const size = Math.max(1, sizes[i % sizes.length]!)
    yield bytes.subarray(at, at + size)
    at += size
  }
}

async function read(chunks: AsyncIterable<Uint8Array>) {
  const all = []
  for await (const chunk of chunks) all.push(Buffer.from(chunk))
  return Buffer.concat(all)
}

describe('decompressStream', () => {
  test('reads all frames of a zstd file, however it is chunked', async () => {
    const part = fc.record({
      text: fc.string({ maxLength: 300 }),
      isSkippable: fc.boolean(),
      level: fc.constantFrom(1, 19),
    })
    await fc.assert(
      fc.property(
        fc.array(part, { minLength: 1, maxLength: 5 }),
        fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 }),
        async (parts, sizes) => {
          const packed = Buffer.concat(
            parts.map(({ text, isSkippable }) =>
              isSkippable ? SKIPPABLE : zstdCompressSync(Buffer.from(text)),
            ),
          )
          const expected = parts.map(({ text, isSkippable }) => (isSkippable ? '' : text)).join('')
          expect((await read(decompressStream('a.zst', inPieces(packed, sizes)))).toString()).toBe(
            Buffer.from(expected).toString(),
          )
        },
      ),
      { seed: 7, numRuns: 60 },
    )
  })

  test('reads all members of a gzip file', async () => {
    const packed = Buffer.concat([gzipSync('one\n'), gzipSync('two\n')])
    expect((await read(decompressStream('a.gz', inPieces(packed)))).toString()).toBe('one\ntwo\n')
  })

  test.each([
    ['a truncated frame', zstdCompressSync('some text').subarray(0, -3)],
    ['trailing bytes after a frame', Buffer.concat([zstdCompressSync('some text'), Buffer.from('more')])],
  ])('rejects %s', async (_, bytes) => {
    await expect(read(decompressStream('a.zst', inPieces(bytes)))).rejects.toMatchObject({
      code: 'BAD_CONTENT',
    })
  })

  test.each([
    ['lz4', [0x04, 0x22, 0x4d, 0x18, 0x60]],
    ['xz', [0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00]],
    ['bzip2', [...Buffer.from('BZh9'), 0x31, 0x41, 0x59, 0x26, 0x53, 0x59]],
    ['zip', [0x50, 0x4b, 0x03, 0x04]],
  ])('rejects %s with an error that names the format, and closes the source', async (name, magic) => {
    let isClosed = false
    async function* source() {
      try {
        yield Buffer.from([...magic, 0, 0, 0, 0, 0, 0, 0])
        yield Buffer.from('more')
      } finally {
        isClosed = true
      }
    }
    await expect(read(decompressStream('f', source()))).rejects.toThrow(`compressed with ${name}`)
    expect(isClosed).toBe(true)
  })
})

describe('textBytes', () => {
  const TEXT = 'Zoë, 東京 🐟\r\nzwei\n'
  const utf16 = Buffer.from(`\ufeff${TEXT}`, 'utf16le')

  test.each([
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a BOM', Buffer.from(`\ufeff${TEXT}`)],
    ['UTF-16 with a BOM', utf16],
    ['big-endian UTF-16 with a BOM', Buffer.from(utf16).swap16()],
    ['gzipped UTF-16', gzipSync(utf16)],
  ])('reads %s', async (_, bytes) => {
    for (const sizes of [[1], [3, 1], [1000]])
      expect((await read(textBytes('t', inPieces(bytes, sizes)))).toString()).toBe(TEXT)
  })

  test('decodes the given encoding, unless a BOM overrides it', async () => {
    expect(
      (
        await read(textBytes('t', inPieces(Buffer.from([0x5a, 0x6f, 0xeb])), { encoding: 'latin1' }))
      ).toString(),
    ).toBe('Zoë')
    expect((await read(textBytes('t', inPieces(utf16), { encoding: 'latin1' }))).toString()).toBe(TEXT)
  })

  test('rejects UTF-32 with an error that names the encoding', async () => {
    const bytes = Buffer.from([0xff, 0xfe, 0, 0, 0x41, 0, 0, 0])
    await expect(read(textBytes('t', inPieces(bytes)))).rejects.toThrow('UTF-32')
  })
})
