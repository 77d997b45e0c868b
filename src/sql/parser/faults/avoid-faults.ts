import { LRUCache } from 'lru-cache'
import { hasCode } from '../../../base/errors.ts'
import type { FragmentFunction } from '../../../rdd/plan/fragment.ts'
import type { Database } from '../../duckdb/database.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { FAULTS, faultsWith, type Fault, type FaultName } from '../../duckdb/version/faults.ts'
import { Binder } from '../binding/binder.ts'
import { ifDistributable } from '../not-distributable.ts'
import { mayNeedRestoring, restoreDialect } from '../rewrites/restored-dialect.ts'
import { isWord, tokensOf, type Token } from '../text/tokens.ts'
import type { Query } from '../tree.ts'
import { DETECTORS } from './detectors.ts'
import { rewriteFaults } from './rewrite-faults.ts'

/** The tree of a longer query could exhaust a worker's memory. */
const PARSED_TOKENS_MAX = 10_000

interface SafeQuery {
  sql: string
  /** Their optimizers must be disabled. */
  faults: FaultName[]
}

/** All tasks of a step have the same query. The size is counted in characters. */
const known = new LRUCache<string, SafeQuery & { isRecursive: boolean }>({
  maxSize: 2_000_000,
  sizeCalculation: (_, key) => 200 + key.length,
})

/**
 * Disables the optimizers that could change the result of a task. Only the task sees all SQL: what the planner has
 * generated, what runs as it was written, and what an earlier release has planned.
 * @returns the query to run
 */
export async function avoidFaults(
  sql: string,
  database: Database,
  udfs: readonly FragmentFunction[] = [],
): Promise<string> {
  const key = `${udfs.map(({ name, isVolatile }) => `${name} ${isVolatile}`).join()};${sql}`
  let safe = known.get(key)
  if (safe === undefined) {
    const tokens = tokensOf(sql)
    const isRecursive = tokens.some(token => isWord(token, 'recursive'))
    safe = { ...(await safeQueryOf(sql, tokens, new Binder(database, udfs))), isRecursive }
    known.set(key, safe)
  }
  await database.avoid(safe.faults)
  // A recursive CTE never runs the reads of Parquet that it has queued, so without such a thread it would wait forever.
  await database.set('async_threads', safe.isRecursive ? '1' : '0')
  return safe.sql
}

async function safeQueryOf(sql: string, all: readonly Token[], binder: Binder): Promise<SafeQuery> {
  const present = formsOf(all)
  const isSuspected = (name: FaultName): boolean => {
    const { tokens }: Fault = FAULTS[name]
    return tokens?.every(group => group.some(each => present.has(each))) ?? false
  }
  const toDetect = faultsWith('detect').filter(isSuspected)
  // The planner has rewritten such a query.
  if (all.length > PARSED_TOKENS_MAX) return { sql, faults: toDetect }
  const toRewrite = faultsWith('rewrite').filter(isSuspected)
  const suspected = [...toDetect, ...toRewrite]
  const mayDiffer = mayNeedRestoring(all, binder)
  const tree = suspected.length === 0 && !mayDiffer ? undefined : await treeOf(sql, binder)
  if (tree === undefined) return { sql, faults: suspected }
  const faults = toDetect.filter(name => DETECTORS[name](tree))
  const rewritten = await ifDistributable(async () => {
    const isRestored = mayDiffer && (await restoreDialect(tree, binder))
    return (await rewriteFaults(tree, binder, toRewrite)) || isRestored ? await binder.print(tree) : sql
  })
  return rewritten === undefined ? { sql, faults: [...faults, ...toRewrite] } : { sql: rewritten, faults }
}

/** If the query is invalid, running it gives the better message. */
async function treeOf(sql: string, binder: Binder): Promise<Query | undefined> {
  try {
    return await binder.parse(sql)
  } catch (error) {
    if (error instanceof DuckError || hasCode(error, 'SQL_INVALID')) return undefined
    throw error
  }
}

/** What a fault's `tokens` can match in a query: each word or sign, and each adjacent pair. */
function formsOf(tokens: readonly Token[]): Set<string> {
  const values = tokens.map(token => (token.kind === 'text' ? '' : folded(token.value)))
  return new Set(values.flatMap((value, at) => [value, `${values[at - 1]} ${value}`]))
}
