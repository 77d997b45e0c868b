import { z } from 'zod'
import { documented } from '../../../base/documented-schema.ts'
import { JOBS, QUERIES } from '../../config.ts'
import { count, NAME_MAX } from './fields.ts'

const jobBatch = documented({
  /** The name of the stream's checkpoint. */
  checkpoint: z.string().max(NAME_MAX),
  /** The `id` of that checkpoint. */
  id: z.string().max(NAME_MAX),
  /** The `txnVersion` of the batch. */
  number: count,
})
export type JobBatch = z.infer<typeof jobBatch>

export const changedRows = documented({
  /** The rows that it has updated. */
  updated: count,
  /** The rows that it has deleted. */
  deleted: count,
  /** The rows that it has inserted. */
  inserted: count,
})
export type ChangedRows = z.infer<typeof changedRows>

const jobStatement = documented({
  /** The same for all jobs of the statement. */
  id: z.string().max(NAME_MAX),
  /** The start of its SQL on one line, or the call that refreshes a mirror. A save has none. */
  text: z.string().max(QUERIES.nameChars).exactOptional(),
  /** What the job does for the statement, such as "find rows" or "write". Later releases may use other words. */
  step: z.string().max(QUERIES.nameChars),
  /** How long before this job the statement began. */
  leadMs: count,
  /** Why the statement failed after this job, unless `query.end` says it. */
  failure: z.string().exactOptional(),
  /** Set if its program will report its success. A plain write does not, because it ends with its only step. */
  awaitsSuccess: z.literal(true).exactOptional(),
  /** Set on its last job, by that report. */
  hasSucceeded: z.literal(true).exactOptional(),
  /** Set with `hasSucceeded` for an UPDATE, DELETE or MERGE, unless the leader was older than 0.9.0. */
  rowCounts: changedRows.exactOptional(),
})
export type JobStatement = z.infer<typeof jobStatement>

/** What a job works on, so that the web UI can find it. The records that older releases stored lack some or all of these fields. */
export const jobSubject = documented({
  /** The path that it saves to, and up to eight in all with those that it reads. Many files are listed by their directories. */
  paths: z.array(z.string().max(JOBS.pathChars)).max(JOBS.pathsMax).exactOptional(),
  /** Set if it belongs to a batch of a stream. */
  batch: jobBatch.exactOptional(),
  /** Set if it belongs to a SQL statement other than a query, to a save, or to a mirror's refresh. */
  statement: jobStatement.exactOptional(),
  /** What the web UI shows in place of a `name` that does not say what the job does. */
  title: z.string().max(QUERIES.nameChars).exactOptional(),
})
export type JobSubject = z.infer<typeof jobSubject>
