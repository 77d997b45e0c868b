import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { PiecePacker, unpackPieces } from '../../../../../src/node/executor/shuffle/packed-pieces.ts'
import { gather } from '../../../../support/gather.ts'

const KIB = 1024
const HEADER_BYTES = 12

const text = (bytes: number): Buffer => Buffer.alloc(bytes, 'some text of a row ')

/** Copies, because the packer frees its input. */
async function* copies(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const piece of pieces) yield new Uint8Array(piece)
}

async function* cut(bytes: Uint8Array, chunkBytes: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes)
}

const pack = (pieces: readonly Uint8Array[]): Promise<Uint8Array[]> =>
  gather(new PiecePacker().pack(copies(pieces)))

/** For each piece, whether it has shrunk. */
async function shrinks(pieces: readonly Uint8Array[]): Promise<boolean[]> {
  return (await pack(pieces)).map(({ length }, at) => length < pieces[at]!.length)
}

test.for([7, 60_000, Infinity])(
  'pieces of all kinds and sizes arrive intact in chunks of %d bytes',
  async chunkBytes => {
    const pieces = [1, 9 * KIB, 200 * KIB, 512 * KIB].flatMap(bytes => [text(bytes), randomBytes(bytes)])
    const body = Buffer.concat(await pack(pieces))
    const unpacked = await gather(unpackPieces(cut(body, chunkBytes)))
    expect(unpacked.map((piece, at) => pieces[at]!.equals(piece))).toEqual(pieces.map(() => true))
  },
)

test('a piece that does not shrink grows only by its header', async () => {
  expect(await pack([randomBytes(100 * KIB)])).toHaveProperty('0.length', 100 * KIB + HEADER_BYTES)
})

test('a piece is compressed after incompressible ones if any eighth of it shrinks', async () => {
  for (let eighth = 0; eighth < 8; eighth++) {
    const mixed = randomBytes(512 * KIB)
    mixed.set(text(64 * KIB), eighth * 64 * KIB)
    expect(await shrinks([randomBytes(64 * KIB), randomBytes(64 * KIB), mixed])).toEqual([false, false, true])
  }
})

test('repetitions that a sample misses are compressed from the start, or after 15 skipped pieces', async () => {
  const repeated = Buffer.alloc(256 * KIB, randomBytes(80_000))
  const pieces = Array.from({ length: 18 }, () => repeated)
  expect(await shrinks(pieces)).not.toContain(false)
  const later = await shrinks([randomBytes(64 * KIB), ...pieces])
  expect(later).toEqual(later.map((_, at) => at > 15))
})

test.for([
  ['compressed', text],
  ['uncompressed', randomBytes],
] as const)('a changed or missing byte of a %s piece is refused, or does not change it', async ([, make]) => {
  const piece = make(200)
  const body = Buffer.concat(await pack([piece]))
  for (let at = 0; at < body.length; at++) {
    const damaged = Buffer.from(body)
    damaged[at]! ^= 0x21
    const outcome = await gather(unpackPieces(cut(damaged, 50))).then(
      pieces => piece.equals(Buffer.concat(pieces)),
      ({ code }) => code === 'BAD_MESSAGE',
    )
    expect(outcome, `byte ${at}`).toBe(true)
    if (at === 0) continue
    await expect(gather(unpackPieces(cut(body.subarray(0, at), 50)))).rejects.toMatchObject({
      code: 'BAD_MESSAGE',
    })
  }
})
