/** A job or run that has ended. */
export interface HistoryEntry {
  id: string
  /** What started it. A loop gives many entries with one origin. */
  origin: string
  hasFailed: boolean
  endedMs: number
}

export interface HistoryShares {
  /** The latest entries always stay, because somebody may be waiting for them. */
  recent: number
  /** Up to this many older failures outlast all other entries. */
  failures: number
  /** Origins with at most this many entries lose them by age alone. */
  perOrigin: number
}

/**
 * The id of the entry that a full history drops: the oldest of the origin with most entries, so that a loop displaces
 * only its own. It decides the outcome of log entries, so a change needs a new mesh version.
 */
export function nextEvicted(entries: readonly HistoryEntry[], shares: HistoryShares): string | undefined {
  const older = entries.toSorted((a, b) => a.endedMs - b.endedMs).slice(0, -shares.recent)
  const dropsFailure = older.filter(entry => entry.hasFailed).length > shares.failures
  const isEligible = (entry: HistoryEntry): boolean => entry.hasFailed === dropsFailure
  const byOrigin = Map.groupBy(entries.filter(isEligible), entry => entry.origin)
  const candidates = older.filter(isEligible)
  const sizes = candidates.map(({ origin }) => Math.max(byOrigin.get(origin)?.length ?? 0, shares.perOrigin))
  return candidates[sizes.indexOf(Math.max(...sizes))]?.id
}
