import { expect, test } from 'vitest'
import { FrameWriter } from '../../../../src/net/rpc/frame-writer.ts'
import type { DuplexPort } from '../../../../src/net/rpc/frame-writer.ts'

test('a write cancelled while the port is full is never sent, and the others stay in order', () => {
  let drain = (): void => {}
  const port: DuplexPort = {
    send: () => false,
    queuedBytes: 0,
    onBytes: () => {},
    onDrain: listener => {
      drain = listener
    },
    onClose: () => {},
    close: () => {},
    abort: () => {},
  }
  const writer = new FrameWriter({ port, remote: 'r', outboundBytesMax: 1_000, onFailure: () => {} })
  const ran: string[] = []
  const write = (name: string) => (): void => {
    ran.push(name)
  }
  // Larger than a batch, so it is written at once and fills the port.
  writer.whenWritable(() => writer.write(new Uint8Array(100_000)))
  const [first, cancelled, last] = [write('first'), write('cancelled'), write('last')]
  for (const each of [first, cancelled, last]) expect(writer.whenWritable(each)).toBe(false)
  writer.forget(cancelled)
  drain()
  writer.close()
  expect(ran).toEqual(['first', 'last'])
})
