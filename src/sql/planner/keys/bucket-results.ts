/**
 * The rule `bucket-results` writes an inner result straight to the buckets of the large table that it joins next.
 *
 *   SELECT … FROM (SELECT page_id, country FROM events JOIN users USING (user_id) OFFSET 0) JOIN pages USING (page_id)
 *
 *   result, hashed by page_id: SELECT page_id, country FROM events JOIN users USING (user_id)
 *   SELECT … FROM result JOIN pages USING (page_id)
 *
 * The size of the result is not yet known, so the key is a guess. A wrong one costs only time: buckets can be scanned or
 * broadcast like any other output, and a join uses them only if it has the same hash.
 */
import { renamed } from '../../duckdb/sql-text.ts'
import {
  bucketsFor,
  bytesOfAll,
  hashCut,
  isLargeInput,
  largest,
  partsOfTables,
  type PlannerContext,
} from '../planner-context.ts'
import type { QueryAnalysis } from '../query-analysis.ts'
import type { TableOccurrence } from '../scope.ts'
import { weightOfAll, type Exchange } from '../steps/relation.ts'
import type { Step } from '../steps/step.ts'
import { HashKeys } from './hash-keys.ts'

/** The shuffle join that will probably read a result. */
export interface NextJoin {
  /** The expressions to hash, over the columns of the result. */
  keys: string[]
  /** A row that fails one of these has a NULL key, and cannot affect the query. */
  tests: string[]
  /** The large tables that share them. */
  partners: TableOccurrence[]
}

/** @param result A table of the analysed query that stands for the result. */
export async function nextJoinOf(
  result: TableOccurrence,
  { occurrences, rows, links }: QueryAnalysis,
  planning: PlannerContext,
): Promise<NextJoin | undefined> {
  const parts = partsOfTables(occurrences, planning)
  const large = occurrences.filter(each => each !== result && isLargeInput(each, parts, planning))
  // Small tables are broadcast, so their join needs no buckets.
  if (large.length === 0) return undefined
  const hashKeys = await HashKeys.of(links, planning.binder)
  const joins = rows.linear
    .flatMap(driving =>
      hashKeys.groupsOf(driving, follower => follower === result || large.includes(follower)),
    )
    .flatMap((group): NextJoin[] => {
      const member = group.find(({ occurrence }) => occurrence === result)
      const partners = large.filter(table => group.some(({ occurrence }) => occurrence === table))
      if (member === undefined || partners.length === 0) return []
      // A computed key may call a udf, for rows that a broadcast would never have joined.
      if (member.keys.some(({ column }) => column === undefined)) return []
      const tests = member.dropped.flatMap(key => key.isPresent ?? [])
      return [{ keys: member.keys.map(({ text }) => text), tests, partners }]
    })
  return largest(joins, ({ partners }) => bytesOfAll(partners))
}

/** @param step The last step of the inner query. */
export async function inBuckets(
  step: Step,
  { keys, tests, partners }: NextJoin,
  planning: PlannerContext,
): Promise<Exchange> {
  const parts = Math.max(step.parts, partsOfTables(partners, planning))
  // The result is assumed to weigh as much as its partners.
  const cut = hashCut(keys, bucketsFor(parts, 2 * weightOfAll(partners), planning), planning, true)
  const sql =
    tests.length === 0 ? step.sql : `FROM ${renamed(step.sql, step.columns)} WHERE ${tests.join(' AND ')}`
  return await planning.runner.exchange(
    { ...step, sql, rules: [...(step.rules ?? []), 'bucket-results'] },
    cut,
  )
}
