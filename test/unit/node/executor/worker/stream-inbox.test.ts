import { expect, test } from 'vitest'
import { ShoalError } from '../../../../../src/base/index.ts'
import { StreamInbox } from '../../../../../src/node/executor/worker/stream-inbox.ts'
import {
  STREAM_CREDIT_BYTES,
  type StreamChunk,
} from '../../../../../src/node/executor/worker/worker-protocol.ts'
import { gather } from '../../../../support/gather.ts'

function inbox() {
  const consumed: [number, number][] = []
  const closed: number[] = []
  const streams = new StreamInbox({
    onConsumed: (stream, bytes) => consumed.push([stream, bytes]),
    onClosed: stream => closed.push(stream),
  })
  return { streams, consumed, closed }
}

const chunk = (length: number): StreamChunk => ({ bytes: new Uint8Array(length) })

test('chunks are read in order, whether they arrive before or after the read starts', async () => {
  const { streams, consumed, closed } = inbox()
  const id = streams.open()
  streams.push(id, chunk(3))
  const reading = gather(streams.read(id))
  streams.push(id, chunk(4))
  setImmediate(() => {
    streams.push(id, chunk(5))
    streams.end(id)
  })
  expect((await reading).map(({ bytes }) => bytes.byteLength)).toEqual([3, 4, 5])
  expect(consumed).toEqual([])
  expect(closed).toEqual([])
})

test('credit is returned in steps, and only for bytes that were read', async () => {
  const { streams, consumed } = inbox()
  const id = streams.open()
  for (let i = 0; i < 5; i++) streams.push(id, chunk(STREAM_CREDIT_BYTES / 16))
  const reader = streams.read(id)
  await reader.next()
  await reader.next()
  await reader.next()
  expect(consumed).toEqual([[id, STREAM_CREDIT_BYTES / 8]])
})

test('chunks received before an error are read before the error is thrown', async () => {
  const { streams } = inbox()
  const id = streams.open()
  streams.push(id, chunk(1))
  streams.fail(id, new ShoalError('CONNECTION_LOST', { peer: 'b' }))
  const reader = streams.read(id)
  expect((await reader.next()).done).toBe(false)
  await expect(reader.next()).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
})

test('a reader that stops early closes the stream, and later chunks are dropped', async () => {
  const { streams, closed, consumed } = inbox()
  const id = streams.open()
  streams.push(id, chunk(1))
  for await (const _ of streams.read(id)) break
  expect(closed).toEqual([id])
  streams.push(id, chunk(9))
  streams.end(id)
  expect(await gather(streams.read(id))).toEqual([])
  expect(consumed).toEqual([])
})

test('closeAll cancels waiting readers, and closes unread streams', async () => {
  const { streams, closed } = inbox()
  const [read, unread] = [streams.open(), streams.open()]
  const reading = gather(streams.read(read))
  streams.closeAll()
  await expect(reading).rejects.toMatchObject({ code: 'CANCELLED' })
  expect(new Set(closed)).toEqual(new Set([read, unread]))
})
