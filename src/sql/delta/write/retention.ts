import type { Snapshot } from '../log/snapshot.ts'

export const RETENTION_PROPERTY = 'delta.deletedFileRetentionDuration'
export const DAY_MS = 86_400_000

const UNITS_MS: Record<string, number> = {
  week: 7 * DAY_MS,
  day: DAY_MS,
  hour: 3_600_000,
  minute: 60_000,
  second: 1_000,
  millisecond: 1,
}

/** How long a table keeps removed files: its property, such as `interval 2 days`, or a week. Undefined if that is malformed. */
export function retentionMs({ metadata }: Snapshot): number | undefined {
  return intervalMs(metadata.configuration[RETENTION_PROPERTY] ?? '1 week')
}

/** How long a table keeps its log: its property, or 30 days. Forever if that is malformed, or cleanup is disabled. */
export function logRetentionMs({ metadata: { configuration } }: Snapshot): number {
  if (configuration['delta.enableExpiredLogCleanup']?.toLowerCase() === 'false') return Infinity
  return intervalMs(configuration['delta.logRetentionDuration'] ?? '30 days') ?? Infinity
}

function intervalMs(interval: string): number | undefined {
  const text = interval.toLowerCase()
  if (!/^\s*(?:interval\s+)?(?:\d+\s+[a-z]+\s*)+$/.test(text)) return undefined
  const total = text
    .matchAll(/(\d+)\s+([a-z]+?)s?\b/g)
    .reduce((sum, [, count, unit = '']) => sum + Number(count) * (UNITS_MS[unit] ?? NaN), 0)
  return Number.isNaN(total) ? undefined : total
}
