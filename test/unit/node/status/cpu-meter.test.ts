import { expect, test } from 'vitest'
import { CpuMeter } from '../../../../src/node/status/cpu-meter.ts'

test('CPU usage is averaged over the last complete window and the time since, not over all time', () => {
  let [nowMs, spentMs] = [0, 0]
  const meter = new CpuMeter({ nowMs: () => nowMs }, () => spentMs)
  expect(meter.cores()).toBe(0)
  const run = (ms: number, cores: number): void => {
    nowMs += ms
    spentMs += ms * cores
  }
  run(5_000, 2)
  expect(meter.cores()).toBe(2)
  meter.sample()
  run(5_000, 0)
  expect(meter.cores()).toBe(1)
  meter.sample()
  run(5_000, 0.5)
  expect(meter.cores()).toBe(0.25)
})
