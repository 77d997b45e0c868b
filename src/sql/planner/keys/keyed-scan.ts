import { nameList } from '../../duckdb/sql-text.ts'
import { PART_NUMBER, type Cut } from '../../../rdd/plan/fragment.ts'
import type { Exchange } from '../steps/relation.ts'
import type { ScanAssignment } from '../steps/shares.ts'
import type { ScanPlanner } from '../extractor.ts'
import type { KeyedTable } from './hash-keys.ts'
import type { PlannerContext } from '../planning.ts'

/** Whether rows with a NULL key go to all tasks, so that equal keys no longer meet in one. */
export function spreadsNullKeys({ unmatched }: KeyedTable): boolean {
  return unmatched.some(key => key.isPresent !== undefined)
}

/**
 * Shuffles a table by its join keys. Rows with a NULL key would all go to one task: they are dropped, or spread over all.
 * @param shares Of replicas. They choose rows by the hash of the keys, so rows are not spread then.
 */
export async function shuffleByKeys(
  member: KeyedTable,
  cut: Cut & { by: 'hash' },
  scanPlanner: ScanPlanner,
  { runner }: PlannerContext,
  assignment?: ScanAssignment,
): Promise<Exchange> {
  const { occurrence, dropped, unmatched } = member
  const scan = await scanPlanner.scan(occurrence, { assignment })
  scanPlanner.dropPushedFilters(occurrence, scan)
  const filtered = (tests: readonly string[]): typeof scan =>
    tests.length === 0 ? scan : { ...scan, sql: `FROM (${scan.sql}) WHERE ${tests.join(' AND ')}` }
  const tests = dropped.flatMap(key => key.isPresent ?? [])
  if (!spreadsNullKeys(member) || assignment !== undefined) return await runner.exchange(filtered(tests), cut)
  const isKeyed = unmatched.flatMap(key => key.isPresent ?? []).join(' AND ')
  const hash = (salt: string): string =>
    `CASE WHEN ${isKeyed} THEN ${cut.hash} ELSE hash(${nameList(scan.columns)}) // 2${salt} END`
  // The rows may be equal in all columns, so each task also shifts them by its number. It gets that if its SQL has it.
  const exchange = await runner.exchange(filtered([...tests, `${PART_NUMBER} >= 0`]), {
    ...cut,
    hash: hash(` + ${PART_NUMBER}::UBIGINT`),
    rowsMin: 0,
  })
  // Readers hash again only to split their task.
  return { ...exchange, cut: { ...cut, hash: hash(''), rowsMin: 0 } }
}
