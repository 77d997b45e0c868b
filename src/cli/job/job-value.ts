import { isTemporal } from '../../base/values/temporal.ts'
import type { DetachedJob, RDD } from '../../index.ts'
import type { Settings } from '../settings.ts'
import { printData, printJson, printLines, shown } from '../terminal/terminal.ts'
import { rowLine } from './row-line.ts'

/** Prints a job's result: one array element per line, and strings unquoted. */
export function printValue(value: unknown, settings: Pick<Settings, 'json'>): void {
  if (settings.json) printJson({ result: plain(value) })
  else if (Array.isArray(value))
    printLines(value, row => (typeof row === 'string' ? row : rowLine(row)), printData)
  else if (value !== undefined) printData(typeof value === 'string' ? value : shown(value))
}

export function isDataset(value: unknown): value is RDD<unknown> {
  return (
    typeof value === 'object' && value !== null && 'detached' in value && typeof value.detached === 'function'
  )
}

export function isDetachedJob(value: unknown): value is DetachedJob<unknown> {
  return typeof value === 'object' && value !== null && 'jobId' in value && 'result' in value
}

/** Converts values that JSON cannot represent to their closest equivalent. */
function plain(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value)
  if (value instanceof Map) return [...value].map(plain)
  if (value instanceof Set) return [...value].map(plain)
  if (Array.isArray(value)) return value.map(plain)
  if (value === null || typeof value !== 'object' || value instanceof Date || isTemporal(value)) return value
  if (ArrayBuffer.isView(value))
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64')
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, plain(each)]))
}
