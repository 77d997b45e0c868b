import { toWire, type Logger } from '../../../base/index.ts'
import {
  cut,
  type AttemptOutcome,
  type JobLabels,
  type JobSubject,
  type QueryReport,
  type RunOptions,
  type StatementTrace,
} from '../../../rdd/client.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import { SMALL_QUERIES } from '../../config.ts'
import { reportSmallQueries, type EndedQuery } from '../../messages/small-query-messages.ts'
import { SummaryQueue } from './summary-queue.ts'

/** The queue in which a client's small queries wait for the leader. */
export function queueToLeader(access: Pick<MeshAccess, 'callLeader'>, log: Logger): SummaryQueue {
  return new SummaryQueue(
    (queries, omitted, signal) => access.callLeader(reportSmallQueries, { queries, omitted }, { signal }),
    SMALL_QUERIES.lingerMs,
    log,
  )
}

/** What the job history shows of a query that has just ended. */
export function summaryOf(
  { query, queryPlan }: QueryReport,
  {
    name = '',
    callSite,
    subject,
  }: Pick<RunOptions, 'name' | 'callSite'> & { subject: JobSubject | undefined },
  { client, relay }: ReturnType<MeshAccess['requester']>,
  { elapsedMs, rows, readBytes, error }: AttemptOutcome,
): EndedQuery {
  const tookMs = Math.round(elapsedMs)
  const text = cut(queryPlan.text, SMALL_QUERIES.textChars)
  const isStandalone = queryPlan.isStandalone === true && text === queryPlan.text
  return {
    summary: {
      ...subject,
      name: cut(name),
      ...(callSite !== undefined && { callSite: cut(callSite) }),
      requester: client,
      relay,
      status: error === undefined ? 'done' : 'cancelled',
      ...(error !== undefined && { reason: cut(toWire(error).message) }),
      query: { ...query, leadMs: Math.max(0, query.leadMs - tookMs), tasks: 0 },
      small: { text, isStandalone, rows, readBytes },
    },
    tookMs,
    agoMs: 0,
  }
}

/** The same for a row change that has just committed without a job. */
export function summaryOfChange(
  trace: StatementTrace,
  ids: { statement: string; query: string },
  { group, callSite, subject }: JobLabels & { subject: JobSubject },
  requester: ReturnType<MeshAccess['requester']>,
): EndedQuery {
  const { rowCounts } = trace
  const report = trace.report(ids.statement, 'write')
  const { text = '', leadMs: elapsedMs } = report
  const query = {
    id: ids.query,
    text,
    leadMs: 0,
    tasks: 0,
    ...(group !== undefined && { group: cut(group) }),
  }
  const statement = { ...report, leadMs: 0, ...(rowCounts && { rowCounts }) }
  return summaryOf(
    { query, queryPlan: { text, steps: [] } },
    { name: text, ...(callSite !== undefined && { callSite }), subject: { ...subject, statement } },
    requester,
    { elapsedMs, rows: 0, bytes: 0, readBytes: 0 },
  )
}
