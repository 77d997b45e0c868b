/** Over a shorter time, the kernel's accounting is too coarse. */
const SPAN_MIN_MS = 50

/**
 * Starts to measure the share of a core that this thread uses. It counts processor time, because the event loop also
 * looks busy while it waits for a core, and more peers would not help then.
 * @returns a function that gives the share so far, from 0 to 1; 0 if it is too early to tell
 */
export function measureMainThreadLoad(): () => number {
  const startedMs = performance.now()
  const before = process.threadCpuUsage()
  return () => {
    const spanMs = performance.now() - startedMs
    if (spanMs < SPAN_MIN_MS) return 0
    const { user, system } = process.threadCpuUsage(before)
    return Math.min(1, (user + system) / 1_000 / spanMs)
  }
}
