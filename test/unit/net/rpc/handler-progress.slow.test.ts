import { expect, test } from 'vitest'
import { z } from 'zod'
import { message } from '../../../../src/base/index.ts'
import { LinkedTransports } from '../../../support/net/linked-transports.ts'

const work = message({ name: 'test.work', request: z.object({}), reply: z.object({}) })

test('the progress that a peer’s handler reports reaches its caller', async () => {
  await using mesh = new LinkedTransports()
  const [ann, bob] = [await mesh.start('ann'), await mesh.start('bob')]
  bob.handle(work, ({ onProgress }) => {
    onProgress()
    return {}
  })
  await ann.dialAddress(bob.addresses()[0]!)

  let reports = 0
  await ann.call(bob.self, work, {}, { onProgress: () => void reports++ })
  expect(reports).toBeGreaterThan(0)
})
