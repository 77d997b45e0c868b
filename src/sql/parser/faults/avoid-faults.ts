import { LRUCache } from 'lru-cache'
import { hasCode } from '../../../base/errors.ts'
import { containsKind } from '../../../rows/types/data-type.ts'
import type { Database } from '../../duckdb/database.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { TypedFragment } from '../../duckdb/typed-plan.ts'
import { FAULTS, faultsWith, type Fault, type FaultName } from '../../duckdb/version/faults.ts'
import { Binder } from '../binder.ts'
import { ifDistributable } from '../not-distributable.ts'
import { isSign, tokensOf, type Token } from '../tokens.ts'
import type { Query } from '../tree.ts'
import { DETECTORS } from './detectors.ts'
import { rewriteFaults } from './rewrite-faults.ts'

/** The tree of a longer query could exhaust a worker's memory. */
const PARSED_TOKENS_MAX = 10_000

interface TaskQuery extends Pick<TypedFragment, 'sql' | 'inputs'> {
  settings: Pick<TypedFragment['settings'], 'timeZone' | 'functions'>
}

interface SafeQuery {
  sql: string
  /** Their optimizers must be disabled. */
  faults: FaultName[]
}

/** All tasks of a step have the same query. The size is counted in characters. */
const known = new LRUCache<string, SafeQuery>({
  maxSize: 2_000_000,
  sizeCalculation: (_, key) => 200 + key.length,
})

/**
 * Disables the optimizers that could change the result of a task. Only the task sees all SQL: what the planner has
 * generated, what runs as it was written, and what an earlier release has planned.
 * @returns the query to run
 */
export async function avoidFaults(fragment: TaskQuery, database: Database): Promise<string> {
  const volatile = fragment.settings.functions?.filter(({ isVolatile }) => isVolatile) ?? []
  const key = `${volatile.map(({ name }) => name).join()};${fragment.sql}`
  const safe = known.get(key) ?? (await safeQueryOf(fragment.sql, new Binder(database, volatile)))
  known.set(key, safe)
  await database.avoid(hasDatesOutsideUtc(fragment) ? [...safe.faults, 'zonedDateBounds'] : safe.faults)
  return safe.sql
}

/** @param binder Its udfs are the volatile ones. */
async function safeQueryOf(sql: string, binder: Binder): Promise<SafeQuery> {
  const all = tokensOf(sql)
  const present = formsOf(all)
  // To the optimizer, a volatile udf is like random().
  if (binder.udfs.length > 0) present.add('random (')
  const isSuspected = (name: FaultName): boolean => {
    const { tokens }: Fault = FAULTS[name]
    return tokens?.every(group => group.some(each => present.has(each))) ?? false
  }
  const toDetect = faultsWith('detect')
    .filter(name => name !== 'zonedDateBounds')
    .filter(isSuspected)
  // The planner has rewritten such a query, and its IN lists need their joins.
  if (all.length > PARSED_TOKENS_MAX)
    return { sql, faults: toDetect.filter(name => name !== 'guardedInList') }
  const toRewrite = faultsWith('rewrite').filter(isSuspected)
  const suspected = [...toDetect, ...toRewrite]
  const tree = suspected.length === 0 ? undefined : await treeOf(sql, binder)
  if (tree === undefined) return { sql, faults: suspected }
  const faults = toDetect.filter(name => DETECTORS[name](tree, binder))
  const rewritten = await ifDistributable(async () =>
    (await rewriteFaults(tree, binder, toRewrite)) ? await binder.print(tree) : sql,
  )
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

/** What a fault's `tokens` can match in a query: each word or sign, each adjacent pair, and `(word)` within parentheses. */
function formsOf(tokens: readonly Token[]): Set<string> {
  const forms = new Set<string>()
  let previous = ''
  let depth = 0
  for (const token of tokens) {
    const value = token.kind === 'text' ? '' : folded(token.value)
    forms.add(value).add(`${previous} ${value}`)
    if (depth > 0) forms.add(`(${value})`)
    if (isSign(token, '(', ')')) depth += value === '(' ? 1 : -1
    previous = value
  }
  return forms
}

function hasDatesOutsideUtc({ settings, inputs, sql }: TaskQuery): boolean {
  if (settings.timeZone === 'UTC') return false
  const columns = inputs.flatMap(input => input.columns)
  return columns.some(({ type }) => containsKind(type, 'date')) || formsOf(tokensOf(sql)).has('date')
}
