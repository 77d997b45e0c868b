import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { MessagePipe } from '../../../../../src/node/executor/worker/message-pipe.ts'
import type { FromWorker } from '../../../../../src/node/executor/worker/worker-protocol.ts'

test.each([1, 5, 100, 100_000])('messages survive the reuse of a %i-byte read buffer', readBytes => {
  const received: FromWorker[] = []
  const events = {
    onMessage: (message: FromWorker) => void received.push(message),
    onBroken: (error: Error) => expect.unreachable(error.message),
  }
  const pipe = new PassThrough({ highWaterMark: 2 ** 20 })
  const sender = new MessagePipe<FromWorker, FromWorker>(pipe, events)
  pipe.pause().removeAllListeners('data')
  const sent = [0, 10, 20_000].flatMap((size): FromWorker[] => [
    { type: 'output', task: 1, bytes: Buffer.alloc(size, 'body') },
    // These bytes travel in the head.
    {
      type: 'drafted',
      task: 1,
      piece: { draft: 'd', addedBytes: 1, end: { checksums: Buffer.alloc(size, 'head'), midLine: false } },
    },
  ])
  for (const message of sent) sender.send(message)
  const wire: Buffer = pipe.read(pipe.readableLength)
  const reader = new MessagePipe<FromWorker, FromWorker>(new PassThrough(), events)
  const buffer = Buffer.alloc(readBytes)
  for (let at = 0; at < wire.length; at += readBytes) {
    reader.readFrom(buffer.subarray(0, wire.copy(buffer, 0, at)))
    buffer.fill(0)
  }
  const textOf = (message: FromWorker): string => {
    if (message.type === 'output') return Buffer.from(message.bytes).toString()
    return message.type === 'drafted' ? Buffer.from(message.piece.end!.checksums).toString() : message.type
  }
  expect(received.map(textOf)).toEqual(sent.map(textOf))
})

test('an error of the handler names its message, and a malformed frame names none', () => {
  const failures: unknown[] = []
  const read = (bytes: Buffer): void =>
    new MessagePipe<FromWorker, FromWorker>(new PassThrough(), {
      onMessage: ({ type }) => expect(type).toBe('ready'),
      onBroken: (_error, unhandled) => failures.push(unhandled?.type),
    }).readFrom(bytes)
  const frameOf = (message: FromWorker): Buffer => {
    const pipe = new PassThrough()
    const sender = new MessagePipe<FromWorker, FromWorker>(pipe, { onMessage() {}, onBroken() {} })
    pipe.pause().removeAllListeners('data')
    sender.send(message)
    return pipe.read()
  }
  read(frameOf({ type: 'retiring' }))
  read(Buffer.concat([frameOf({ type: 'ready', residentBytes: 1 }), Buffer.from('text')]))
  expect(failures).toEqual(['retiring', undefined])
})
