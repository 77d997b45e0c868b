import { expect, test, vi } from 'vitest'
import { z } from 'zod'
import { message } from '../../../../src/base/index.ts'
import { LinkedTransports } from '../../../support/net/linked-transports.ts'

const note = message({ name: 'test.note', request: z.string(), reply: z.void(), from: 'peers' })
/** A yamux header in a TLS record. */
const UPDATE_BYTES = 34
/** Together they exceed the window of 256 KiB. */
const NOTES = 300
const TEXT = 'x'.repeat(1_000)

test.each(['dialler', 'listener'])(
  'yamux window updates are batched for small messages to the %s',
  async receiver => {
    await using net = new LinkedTransports({ limits: { redialIntervalMs: 1e9 } })
    const [dialler, listener] = await Promise.all([net.start('dialler'), net.start('listener')])
    await dialler.dialAddress(listener.addresses()[0]!)
    await vi.waitUntil(() => listener.connections().length > 0, { timeout: 20_000 })
    const [from, to] = receiver === 'dialler' ? [listener, dialler] : [dialler, listener]
    let arrived = Promise.withResolvers<void>()
    to.handle(note, () => arrived.resolve())
    const beforeBytes = net.links.sentBytes(receiver)
    for (let n = 0; n < NOTES; n++) {
      arrived = Promise.withResolvers()
      from.send(to.self, note, TEXT)
      await arrived.promise
    }
    expect(net.links.sentBytes(receiver) - beforeBytes).toBeLessThan((NOTES * UPDATE_BYTES) / 2)
  },
)
