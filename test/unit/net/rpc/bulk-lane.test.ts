import { expect, test } from 'vitest'
import { CHANNEL_LIMITS } from '../../../../src/net/config.ts'
import { BulkLane } from '../../../../src/net/rpc/bulk-lane.ts'
import type { FrameWriter } from '../../../../src/net/rpc/frame-writer.ts'
import { LinkMeter } from '../../../../src/net/rpc/link-meter.ts'

const MIB = 2 ** 20
const BODY = new Uint8Array(MIB / 4)

test.for([
  { link: 'slow', kibPerSecond: 100, mib: 0.5 },
  { link: 'medium', kibPerSecond: 8 * 1024, mib: 2 },
  { link: 'fast', kibPerSecond: 100 * 1024, mib: 8 },
  { link: 'unmeasured', kibPerSecond: 0, mib: 8 },
])('a pair on a $link link dials its bulk connection after $mib MiB', ({ kibPerSecond, mib }) => {
  const writer = { meter: new LinkMeter(), data() {} } as unknown as FrameWriter
  const lane = new BulkLane({
    writer,
    limits: CHANNEL_LIMITS,
    onProgress() {},
    onBodyFrame() {},
    onLoss() {},
  })
  lane.rate.onPing(kibPerSecond)
  let sentBytes = 0
  const dialledAt: number[] = []
  lane.enable(() => dialledAt.push(sentBytes / MIB))
  for (let id = 1; id <= 40; id++) {
    sentBytes += BODY.length
    lane.carrier(id, () => {}).data(BODY)
  }
  expect(dialledAt[0]).toBe(mib)
})
