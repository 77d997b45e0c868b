import type { Snapshot } from './snapshot.ts'

export const RETENTION_PROPERTY = 'delta.deletedFileRetentionDuration'
export const LOG_RETENTION_PROPERTY = 'delta.logRetentionDuration'
export const LOG_CLEANUP_PROPERTY = 'delta.enableExpiredLogCleanup'
export const DAY_MS = 86_400_000
const MINUTE_MS = 60_000

const UNITS_MS: Record<string, number> = {
  week: 7 * DAY_MS,
  day: DAY_MS,
  hour: 3_600_000,
  minute: MINUTE_MS,
  second: 1_000,
  millisecond: 1,
}

/** How long a table keeps removed files: its property, such as `interval 2 days`, or a week. Undefined if that is malformed. */
export function retentionMs({ metadata }: Snapshot): number | undefined {
  return intervalMs(metadata.configuration[RETENTION_PROPERTY] ?? '1 week')
}

/** How long a table keeps its log: its property, or 30 days. Forever if that is malformed, or cleanup is disabled. */
export function logRetentionMs({ metadata: { configuration } }: Snapshot): number {
  if (configuration[LOG_CLEANUP_PROPERTY]?.toLowerCase() === 'false') return Infinity
  return intervalMs(configuration[LOG_RETENTION_PROPERTY] ?? '30 days') ?? Infinity
}

/** The pause between automatic VACUUMs. Each lists all retained files, so a file is listed only a few times. */
export function vacuumIntervalMs(snapshot: Snapshot): number {
  return Math.max(MINUTE_MS, (retentionMs(snapshot) ?? 7 * DAY_MS) / 7)
}

/** Keeps those of the last day too, because VACUUM removes a file without a tombstone only at that age. */
export function withoutExpiredTombstones(snapshot: Snapshot, nowMs: number): Snapshot {
  const expiredMs = nowMs - Math.max(DAY_MS, retentionMs(snapshot) ?? Infinity)
  const kept = snapshot.tombstones
    .entries()
    .filter(([, { deletionTimestamp = 0 }]) => deletionTimestamp > expiredMs)
  return { ...snapshot, tombstones: new Map(kept) }
}

/** Undefined if it is malformed. */
export function intervalMs(interval: string): number | undefined {
  const text = interval.toLowerCase()
  if (!/^\s*(?:interval\s+)?(?:\d+\s+[a-z]+\s*)+$/.test(text)) return undefined
  const total = text
    .matchAll(/(\d+)\s+([a-z]+?)s?\b/g)
    .reduce((sum, [, count, unit = '']) => sum + Number(count) * (UNITS_MS[unit] ?? NaN), 0)
  return Number.isNaN(total) ? undefined : total
}
