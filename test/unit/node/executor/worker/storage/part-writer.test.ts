import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { PartWriter } from '../../../../../../src/node/executor/worker/storage/part-writer.ts'
import type { PartChunk } from '../../../../../../src/node/executor/worker/worker-protocol.ts'
import { decodeSinkChunks, encodeSinkChunks } from '../../../../../../src/rdd/worker.ts'
import { tempFolder } from '../../../../../support/temp-folder.ts'

const MIB = 2 ** 20

function writing(directory: string | undefined, { isNamed = false, reserveBytes = 0 } = {}) {
  const sent: PartChunk[] = []
  const writer = new PartWriter({
    isNamed,
    reserveBytes,
    openDrafts: async () =>
      directory === undefined ? undefined : { directory, format: 'binary', partitionBytes: MIB },
    send: async piece => void sent.push(piece),
  })
  return { writer, sent }
}

/** Writes chunks from one buffer, as a sort does. @returns all their bytes */
async function fill(writer: PartWriter, chunks: number): Promise<Buffer> {
  const chunk = Buffer.alloc(300_000)
  for (let i = 0; i < chunks; i++) await writer.write(chunk.fill(i))
  await writer.end()
  return Buffer.concat(Array.from({ length: chunks }, (_, i) => Buffer.alloc(chunk.length, i)))
}

function contentOf(sent: readonly PartChunk[]): Buffer {
  return Buffer.concat(
    sent.flatMap(piece =>
      piece instanceof Uint8Array ? piece : piece.end === undefined ? [] : readFileSync(piece.draft),
    ),
  )
}

const isBytes = (piece: PartChunk): piece is Uint8Array => piece instanceof Uint8Array

test('a small part is sent as one message, and a large one is written only to draft files', async () => {
  await using folder = await tempFolder('drafts')
  const small = writing(folder.path)
  expect((await fill(small.writer, 3)).equals(contentOf(small.sent))).toBe(true)
  expect([small.sent.length, readdirSync(folder.path)]).toEqual([1, []])
  const large = writing(folder.path)
  expect((await fill(large.writer, 10)).equals(contentOf(large.sent))).toBe(true)
  expect([large.sent.some(isBytes), readdirSync(folder.path)]).toEqual([false, ['0', '1', '2']])
})

test('all bytes go to the peer if there is no draft directory or the disk is down to its reserve', async () => {
  await using folder = await tempFolder('drafts')
  for (const { writer, sent } of [writing(undefined), writing(folder.path, { reserveBytes: Infinity })]) {
    expect((await fill(writer, 10)).equals(contentOf(sent))).toBe(true)
    expect(sent.every(isBytes)).toBe(true)
  }
  expect(readdirSync(folder.path)).toEqual([])
})

test('the remaining bytes go to the peer when a draft file cannot be written', async () => {
  await using folder = await tempFolder('drafts')
  mkdirSync(join(folder.path, '2'))
  const { writer, sent } = writing(folder.path)
  expect((await fill(writer, 10)).equals(contentOf(sent))).toBe(true)
  expect(Buffer.concat(sent.filter(isBytes)).length).toBe(3_000_000 - 2 * MIB)
})

test('only large named files are written to drafts, and the order of files is preserved', async () => {
  await using folder = await tempFolder('drafts')
  const { writer, sent } = writing(folder.path, { isNamed: true })
  const [few, many] = [Buffer.alloc(5), Buffer.alloc(MIB + 1)]
  await writer.write(encodeSinkChunks([{ file: 'a' }, few, { file: 'b' }, few]))
  await writer.write(encodeSinkChunks([many, { file: 'empty' }, { file: 'c' }, many, { file: 'd' }, few]))
  await writer.end()
  const told = sent.flatMap(piece =>
    isBytes(piece)
      ? [...decodeSinkChunks(piece)].map(each => ('file' in each ? each.file : each.length))
      : piece.end === undefined
        ? []
        : `draft of ${readFileSync(piece.draft).length}`,
  )
  const full = `draft of ${MIB}`
  expect(told).toEqual(['a', 5, 'b', full, 'draft of 6', 'empty', 'c', full, 'draft of 1', 'd', 5])
})
