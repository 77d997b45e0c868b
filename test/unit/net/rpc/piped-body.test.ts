import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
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
