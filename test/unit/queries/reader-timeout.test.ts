import { expect, onTestFinished, test, vi } from 'vitest'
import { withReaderTimeout } from '../../../src/queries/reader-timeout.ts'

test("the start of a query process and pauses do not count towards a reader's timeout", () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const start = vi.fn((_signal: AbortSignal, _timing) => ({
    pieces: (async function* () {})(),
    warnings: [],
    finished: new Promise<void>(() => {}),
  }))
  withReaderTimeout({ name: 'hasty', tables: [], timeoutMs: 1_000 }, new AbortController().signal, start)
  const [signal, { onReady, onPause }] = start.mock.calls[0]!
  vi.advanceTimersByTime(5_000)
  onReady()
  vi.advanceTimersByTime(400)
  onPause()
  vi.advanceTimersByTime(5_000)
  onReady()
  vi.advanceTimersByTime(599)
  expect(signal.aborted).toBe(false)
  vi.advanceTimersByTime(1)
  expect(signal.aborted).toBe(true)
})
