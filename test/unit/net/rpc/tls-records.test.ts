import { PassThrough, Writable } from 'node:stream'
import { setImmediate as turn } from 'node:timers/promises'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compacted, readRecords, writeCorked } from '../../../../src/net/rpc/tls-records.ts'

const FULL = 16 * 1024

function reading() {
  const socket = new PassThrough()
  const pieces: Uint8Array[] = []
  readRecords(socket, piece => pieces.push(piece))
  return { socket, pieces }
}

test('readRecords delivers all bytes intact and in order, for any record sizes and timing', async () => {
  const size = fc.oneof({ arbitrary: fc.constant(FULL), weight: 20 }, fc.integer({ min: 1, max: 2 * FULL }))
  const turns = fc.array(fc.array(size, { maxLength: 50, size: 'max' }), { maxLength: 3 })
  const property = fc.property(turns, async all => {
    const { socket, pieces } = reading()
    let fill = 0
    for (const sizes of all) {
      await turn()
      for (const bytes of sizes) socket.emit('data', Buffer.alloc(bytes, fill++))
    }
    socket.emit('close')
    const expected = Buffer.concat(all.flat().map((bytes, at) => Buffer.alloc(bytes, at)))
    expect(Buffer.concat(pieces).equals(expected)).toBe(true)
  })
  await fc.assert(property, { seed: 1, numRuns: 30 })
})

test('readRecords batches full records until a short one or the next tick, and leaves shared buffers usable', async () => {
  const { socket, pieces } = reading()
  const shared = Buffer.alloc(2 * FULL)
  for (const bytes of [5, FULL, FULL, 7, FULL]) socket.emit('data', shared.subarray(0, bytes))
  expect(pieces.map(({ length }) => length)).toEqual([5, 2 * FULL + 7])
  await turn()
  expect(pieces[2]).toHaveLength(FULL)
})

test('writeCorked sends a header and its payload in one write', async () => {
  const writes: number[] = []
  const socket = new Writable({ writev: chunks => void writes.push(chunks.length) })
  for (const bytes of [9, 1000]) writeCorked(socket, Buffer.alloc(bytes))
  await turn()
  expect(writes).toEqual([2])
})

test('writeCorked sends the end of a body, which follows some microtasks later, in the same write', async () => {
  const writes: number[] = []
  const socket = new Writable({ writev: chunks => void writes.push(chunks.length) })
  for (const bytes of [9, 1000, 9]) {
    writeCorked(socket, Buffer.alloc(bytes))
    await Promise.resolve()
  }
  await turn()
  expect(writes).toEqual([3])
})

test('compacted copies a small slice to release its large buffer, and does not copy a large slice', () => {
  const piece = Buffer.alloc(2 ** 19)
  expect(compacted(piece.subarray(0, 100)).buffer === piece.buffer).toBe(false)
  expect(compacted(piece.subarray(0, 2 ** 18)).buffer === piece.buffer).toBe(true)
})
