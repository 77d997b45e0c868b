import type { WireError } from '../../base/errors.ts'
import { truncate } from '../../base/printable.ts'
import { JOB_EVENTS } from '../config.ts'
import type { TaskMetrics } from '../plan/task.ts'
import type { EndedOutcome } from '../scheduler/scheduler-types.ts'
import type { JobEventOf, TaskFigures } from './job-event.ts'

type EndFields = Pick<JobEventOf<'task-ended'>, 'outcome' | 'figures' | 'code' | 'message' | 'stack' | 'at'>

/** By the leader's wall clock. */
interface AttemptTimes {
  /** Undefined when an earlier leader launched the attempt. */
  launchedMs: number | undefined
  reportedMs: number
}

/** Turns an executor's report into the fields of `task-ended`. */
export function attemptEnd(
  outcome: Exclude<EndedOutcome, { type: 'returned' }>,
  times: AttemptTimes,
): EndFields {
  if (outcome.type === 'worker-died') return { outcome: 'worker-died', ...errorFields(outcome.error) }
  if (outcome.type === 'failed')
    return { outcome: outcome.fetch === undefined ? 'failed' : 'fetch-failed', ...errorFields(outcome.error) }
  const { metrics } = outcome
  const isMap = outcome.type === 'map-output'
  const figures: TaskFigures = {
    durationMs: toTenth(metrics.durationMs),
    cpuMs: toTenth(metrics.cpuMs ?? 0),
    inBytes: metrics.bytesRead,
    inRecords: metrics.recordsRead,
    outBytes: isMap ? 0 : metrics.bytesWritten,
    outRecords: metrics.recordsWritten ?? 0,
    shuffleReadBytes: metrics.bytesFetched,
    shuffleWriteBytes: isMap ? outcome.sizeBytes : 0,
    spilledBytes: metrics.spilledBytes,
    spilledRecords: metrics.spilledRecords,
    peakBytes: metrics.peakBytes,
    cacheHits: metrics.cacheHits,
    largestGroup: metrics.largestGroup,
    startedMs: toTenth(startOf(metrics, times)),
  }
  if (metrics.largestKey !== undefined) figures.largestKey = metrics.largestKey
  if (metrics.mainThreadLoad !== undefined)
    figures.mainThreadLoad = Math.round(metrics.mainThreadLoad * 100) / 100
  if (metrics.worker !== undefined) figures.worker = metrics.worker
  if (metrics.readFrom !== undefined) figures.readFrom = metrics.readFrom
  else if (metrics.bytesRead > 0) figures.readFrom = 'disk'
  else if (metrics.cacheHits > 0) figures.readFrom = 'cache'
  return { outcome: 'done', figures }
}

/** Executors report durations only, because their clocks may differ from the leader's. */
function startOf({ waitedMs, durationMs }: TaskMetrics, { launchedMs, reportedMs }: AttemptTimes): number {
  const latestMs = reportedMs - durationMs
  return launchedMs === undefined || waitedMs === undefined
    ? latestMs
    : Math.min(latestMs, launchedMs + waitedMs)
}

function errorFields({
  code,
  message,
  details: { stack, path, line },
}: WireError): Omit<EndFields, 'outcome'> {
  return {
    code,
    message: truncate(message, JOB_EVENTS.messageMax),
    ...(typeof stack === 'string' && { stack: truncate(stack, JOB_EVENTS.stackMax) }),
    ...(typeof path === 'string' && { at: { path, ...(typeof line === 'string' && { line }) } }),
  }
}

function toTenth(ms: number): number {
  return Math.round(ms * 10) / 10
}
