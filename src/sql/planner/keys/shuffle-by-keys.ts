import { nameList } from '../../duckdb/sql-text.ts'
import { PART_NUMBER, type Cut } from '../../../rdd/plan/fragment.ts'
import type { Exchange } from '../steps/relation.ts'
import type { ScanAssignment } from '../steps/scan-assignment.ts'
import type { ScanPlanner } from '../scan-planner.ts'
import { hashOf } from '../steps/step.ts'
import type { KeyedTable } from './hash-keys.ts'
import type { PlannerContext } from '../planner-context.ts'

/** Whether rows with a NULL key are spread over all tasks, so that equal keys are no longer co-located. */
export function spreadsNullKeys({ unmatched }: KeyedTable): boolean {
  return unmatched.some(key => key.isPresent !== undefined)
}

/**
 * Shuffles a table by its join keys. To avoid skew, rows with a NULL key are dropped, or salted if the join keeps them.
 *
 *   FROM a LEFT JOIN b ON a.x = b.y
 *
 *   a, by: CASE WHEN x IS NOT NULL THEN hash(x) ELSE hash(<all columns>) + <the task's number> END
 *   b, by hash(y): FROM b WHERE y IS NOT NULL
 *
 * @param assignment A replica-aware assignment. It selects rows by their key hash, which rules out salting.
 */
export async function shuffleByKeys(
  member: KeyedTable,
  cut: Cut & { by: 'hash' },
  scanPlanner: ScanPlanner,
  { catalog, runner }: PlannerContext,
  assignment?: ScanAssignment,
): Promise<Exchange> {
  const { occurrence, dropped, unmatched } = member
  const written = writtenByKeys(member)
  if (written?.buckets === cut.buckets) return written.relation
  const scan = await scanPlanner.scan(occurrence, { assignment })
  scanPlanner.dropPushedFilters(occurrence, scan)
  const filtered = (tests: readonly string[]): typeof scan =>
    tests.length === 0 ? scan : { ...scan, sql: `FROM (${scan.sql}) WHERE ${tests.join(' AND ')}` }
  const tests = dropped.flatMap(key => key.isPresent ?? [])
  if (!spreadsNullKeys(member) || assignment !== undefined) {
    const isDistinct = catalog.deduplicated.has(occurrence.name)
    return await runner.exchange(filtered(tests), isDistinct ? { ...cut, isAggregation: true } : cut)
  }
  const isKeyed = unmatched.flatMap(key => key.isPresent ?? []).join(' AND ')
  const hash = (salt: string): string =>
    `CASE WHEN ${isKeyed} THEN ${cut.hash} ELSE hash(${nameList(scan.columns)}) // 2${salt} END`
  // Rows may be identical, so the salt includes the task number. That is set only if the SQL mentions it.
  const exchange = await runner.exchange(filtered([...tests, `${PART_NUMBER} >= 0`]), {
    ...cut,
    hash: hash(` + ${PART_NUMBER}::UBIGINT`),
    rowsMin: 0,
  })
  // Readers use this hash only for slicing.
  return { ...exchange, cut: { ...cut, hash: hash(''), rowsMin: 0 } }
}

/** Undefined unless an earlier step has already hashed the table by these keys. */
export function writtenByKeys({
  occurrence: { relation },
  keys,
}: KeyedTable): { relation: Exchange; buckets: number } | undefined {
  if (relation.kind !== 'exchange' || relation.cut.by !== 'hash') return undefined
  const { hash, buckets } = relation.cut
  return hash === hashOf(keys.map(({ text }) => text)) ? { relation, buckets } : undefined
}
