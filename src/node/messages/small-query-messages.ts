import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message } from '../../base/index.ts'
import { jobQuery, jobSubject, QUERIES } from '../../rdd/watch.ts'
import { SMALL_QUERIES } from '../config.ts'

/** A *small query* runs in the process that binds it, without a job. The job history gets only a summary of it. */

const count = z.int().nonnegative()
const name = z.string().max(QUERIES.nameChars)

export const smallQueryDetails = documented({
  /** Up to 1,000 characters of its SQL. */
  text: z.string().max(SMALL_QUERIES.textChars),
  /** Whether that text runs without the program's parameters, functions and names. */
  isStandalone: z.boolean(),
  /** The rows of its result. */
  rows: count,
  /** The bytes that it read. */
  readBytes: count,
})

const summary = jobSubject.extend({
  name,
  callSite: name.exactOptional(),
  requester: name,
  relay: name,
  status: z.enum(['done', 'cancelled']),
  reason: name.exactOptional(),
  query: jobQuery.omit({ end: true }).extend({ id: name.regex(/\/q\d+$/) }),
  small: smallQueryDetails,
})

/** The times are relative, because machines disagree on the time. */
export const endedQuery = z.object({ summary, tookMs: count, agoMs: count })
export type EndedQuery = z.infer<typeof endedQuery>

export const listedSmallQuery = z.object({ summary, startedMs: z.number(), endedMs: z.number() })
export type ListedSmallQuery = z.infer<typeof listedSmallQuery>

/** Gives the leader the latest small queries of a client, oldest first. Since mesh version 8. */
export const reportSmallQueries = message({
  name: 'node.queries.report',
  from: 'everyone',
  request: z.object({
    queries: z.array(endedQuery).max(SMALL_QUERIES.waitingMax),
    /** How many earlier ones are left out. */
    omitted: count,
  }),
  reply: z.object({}),
})

export const smallQueriesCommand = z.object({
  type: z.literal('list-queries'),
  queries: z.array(endedQuery).max(SMALL_QUERIES.entryMax),
})
export type SmallQueriesCommand = z.infer<typeof smallQueriesCommand>
