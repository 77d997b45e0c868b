import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { MessageChannel } from 'node:worker_threads'
import { expect, onTestFinished, test, vi } from 'vitest'
import { HELPER_THREADS, HelperThread } from '../../../src/base/process/helper-thread.ts'
import { TrafficWindow } from '../../../src/base/process/traffic-window.ts'

function threadOf(onPort: string): HelperThread {
  const source = `import { parentPort as p } from 'node:worker_threads'; p.on('message', ${onPort}); p.postMessage(0)`
  return new HelperThread(new URL(`data:text/javascript,${source}`))
}

test('only traffic within one time window counts towards starting a helper thread', () => {
  const { afterBytes, windowMs } = HELPER_THREADS
  const window = new TrafficWindow()
  expect([0, 2, 4, 4.5].map(at => window.add(afterBytes / 2, at * windowMs))).toEqual([
    false,
    false,
    false,
    true,
  ])
})

test('a helper thread stops only when it has no open channel, and restarts on demand', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const thread = threadOf("port => port.on('message', () => {})")
  for (let round = 0; round < 2; round++) {
    const channel = new MessageChannel()
    thread.serve(channel)
    await vi.waitFor(() => expect(thread.state).toBe('ready'), { timeout: 20_000 })
    vi.advanceTimersByTime(HELPER_THREADS.idleMs)
    expect(thread.state).toBe('ready')
    channel.port1.close()
    await once(channel.port1, 'close')
    vi.advanceTimersByTime(HELPER_THREADS.idleMs)
    expect(thread.state).toBe('stopped')
  }
})

test('a thread that fails closes its channels, and is not used again', async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const thread = threadOf('() => { throw new Error() }')
  const channel = new MessageChannel()
  thread.serve(channel)
  await once(
    channel.port1.on('message', () => {}),
    'close',
  )
  await vi.waitFor(() => expect(warn).toHaveBeenCalled(), { timeout: 20_000 })
  expect(thread.state).toBe('unavailable')
})

test('a helper thread does not start while the process has only one core', () => {
  const cores = vi.spyOn(os, 'availableParallelism').mockReturnValue(1)
  const now = vi.spyOn(performance, 'now')
  syncBuiltinESMExports()
  onTestFinished(() => {
    for (const spy of [cores, now]) spy.mockRestore()
    syncBuiltinESMExports()
  })
  const thread = threadOf('() => {}')
  now.mockReturnValue(0)
  thread.start()
  expect(thread.state).toBe('unavailable')
  cores.mockReturnValue(2)
  now.mockReturnValue(2 * HELPER_THREADS.windowMs)
  expect(thread.state).toBe('stopped')
})
