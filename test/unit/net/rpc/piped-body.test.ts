import { PassThrough } from 'node:stream'
import { finished } from 'node:stream/promises'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { bodyOf, markSingleWrite, writeAndFree } from '../../../../src/base/index.ts'
import { pipedBody } from '../../../../src/net/rpc/bodies/piped-body.ts'
import { stillHeld } from '../../../support/garbage.ts'

test('a piped body with a slow reader retains only its window, not the chunks already read', async () => {
  const chunkBytes = 128 * 1024
  const sent = []
  async function* source() {
    for (;;) {
      const chunk = new Uint8Array(chunkBytes)
      sent.push(new WeakRef(chunk))
      yield chunk
    }
  }
  const body = pipedBody({
    what: 'an upload',
    source: source(),
    windowBytes: 4 * chunkBytes,
    idleTimeoutMs: 60_000,
  })
  while (sent.length < 100) {
    await setImmediate()
    await body.next()
  }
  expect(await stillHeld(sent)).toBeLessThan(10)
  body.cancel()
})

test('does not let a socket free the chunks of a local reader', async () => {
  const bytes = new Uint8Array(100)
  markSingleWrite(bytes)
  const body = pipedBody({ what: 'a body', source: bodyOf(bytes), windowBytes: 1_000, idleTimeoutMs: 1_000 })
  const socket = new PassThrough().resume()
  for await (const chunk of body) writeAndFree(socket, chunk)
  await finished(socket.end())
  expect(bytes.buffer.detached).toBe(false)
})
