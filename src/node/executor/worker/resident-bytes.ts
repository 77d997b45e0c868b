let last = 0

/** The resident set size. Returns the last known value if file descriptors or /proc are unavailable. */
export function residentBytes(): number {
  try {
    last = process.memoryUsage.rss()
  } catch {
    // The caller polls again soon.
  }
  return last
}
