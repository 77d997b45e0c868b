import { expect, test, vi } from 'vitest'
import { measureMainThreadLoad } from '../../../../src/node/executor/main-thread-load.ts'

test.each([
  { what: 'is 0 before 50 ms have passed', spanMs: 49, userMs: 49, systemMs: 0, load: 0 },
  { what: 'is known after 50 ms', spanMs: 50, userMs: 25, systemMs: 0, load: 0.5 },
  { what: 'includes the time in the kernel', spanMs: 1_000, userMs: 500, systemMs: 250, load: 0.75 },
  { what: 'is at most 1 despite coarse accounting', spanMs: 60, userMs: 64, systemMs: 0, load: 1 },
])('the load of the main thread $what', ({ spanMs, userMs, systemMs, load }) => {
  using now = vi.spyOn(performance, 'now').mockReturnValue(7_000)
  let total = { user: 3_000_000, system: 1_000_000 }
  using _usage = vi.spyOn(process, 'threadCpuUsage').mockImplementation((since = { user: 0, system: 0 }) => ({
    user: total.user - since.user,
    system: total.system - since.system,
  }))
  const measured = measureMainThreadLoad()
  now.mockReturnValue(7_000 + spanMs)
  total = { user: total.user + 1_000 * userMs, system: total.system + 1_000 * systemMs }
  expect(measured()).toBe(load)
})
