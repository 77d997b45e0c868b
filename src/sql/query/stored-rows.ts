import { randomUUID } from 'node:crypto'
import { appendFileSync } from 'node:fs'
import { freeze } from '../../rdd/lineage/freeze.ts'
import { partials } from '../../rdd/lineage/requester.ts'
import { parallelize } from '../../rdd/lineage/sources.ts'
import type { ExchangeSizes, FragmentOutput, QuerySettings } from '../../rdd/plan/fragment.ts'
import type { PlanNode } from '../../rdd/plan/plan.ts'
import { Database } from '../duckdb/database.ts'
import { isExchangeable } from '../duckdb/exchange-types.ts'
import { fixedOrigins } from '../duckdb/values/file-values.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { identifier, reader } from '../duckdb/sql-text.ts'
import { withFallback } from '../parser/not-distributable.ts'
import { resultOf } from '../planner/subqueries/inner-queries.ts'
import { bytesOfAll } from '../planner/planner-context.ts'
import { fragmentOf } from '../planner/steps/fragment-of.ts'
import { tablesOf } from '../planner/steps/loads.ts'
import type { Exchange } from '../planner/steps/relation.ts'
import { checkExchangeable, StepRunner, type ActionContext } from '../planner/steps/step-runner.ts'
import { reading, type Step } from '../planner/steps/step.ts'
import type { TableSource } from '../sources/table-source.ts'
import { storeResult } from './computed-source.ts'
import type { QuerySpec } from './query-spec.ts'
import type { SqlQuery } from './sql-query.ts'

/**
 * Stores the result of a statement's query, so that no task ever computes it again. The first of three ways that fits is taken:
 *
 * 1. The last step has one task and little input: its output is collected into this process.
 * 2. The step's output is shuffled, and proves small: a second job collects it.
 * 3. The shuffled output is written to replicated files.
 *
 * Collected rows travel with the plans that read them, which takes fewer jobs than files do.
 */

const COLLECTED_BYTES_MAX = 4 * 2 ** 20
const ONE_BUCKET = { kind: 'exchange', cut: { by: 'nothing' }, sizesBucket: 1 } satisfies FragmentOutput

export interface StoredRows {
  source: TableSource
  /** Only for rows in files. Removes them at once; otherwise they stay until the garbage collector finds them. */
  discard?: () => void
  /** Only for collected rows. Runs a query that reads just them, as the table `name`, without a job. It gives nothing for no rows. */
  queryLocally?: (name: string, sql: string) => Promise<unknown[][]>
}

interface Collected {
  kind: 'collected'
  relation: Exchange
  /** Its Parquet files, in pieces. An empty piece ends a file. */
  pieces: Uint8Array[]
}

interface InFiles {
  kind: 'files'
  relation: Exchange
}

/**
 * Whether a query may give other rows each time, and has only types that can be stored.
 * @param trustsUdfs If false, any udf may vary: one that seems deterministic may still read the clock through a package.
 */
export function isWorthStoring(
  query: SqlQuery,
  action: ActionContext,
  trustsUdfs: boolean,
): Promise<boolean> {
  const doubtsUdf = !trustsUdfs && query.spec.settings.functions !== undefined
  return query.inspect(
    action,
    async bound =>
      bound.columns.every(({ type }) => isExchangeable(type)) &&
      (doubtsUdf || !(await bound.isDeterministic())),
  )
}

/** @returns also the plan that has computed the rows @throws SQL_INVALID for types that cannot be shuffled */
export async function storeRows(
  query: SqlQuery,
  action: ActionContext,
): Promise<StoredRows & { nodes: PlanNode[] }> {
  const { last } = await query.inspect(action, bound => bound.plan())
  const origins = fixedOrigins(await query.ownOrigins(action))
  const stored = await withFallback(
    () => storeStep(last, query.spec, action),
    reason => Promise.reject(sqlInvalid(`${reason}: cast them to another type`)),
  )
  const { relation } = stored
  const source: TableSource = {
    columns: async () => last.columns,
    origins: async () => origins,
    relation: async () => ({ relation, steps: [] }),
  }
  const { settings, environment } = query.spec
  const { nodes } = await freeze(
    fragmentOf(last, ONE_BUCKET, settings),
    { kind: 'collect' },
    environment,
    action.options,
  )
  if (stored.kind === 'collected')
    return { source, nodes, queryLocally: (name, sql) => queryPieces(stored.pieces, name, sql, action) }
  const paths = relation.lineage.op === 'files' ? relation.lineage.paths : []
  return { source, nodes, discard: () => paths.forEach(path => environment.files.discard(path)) }
}

async function storeStep(step: Step, spec: QuerySpec, action: ActionContext): Promise<Collected | InFiles> {
  const { environment, tuning, store } = spec
  checkExchangeable(step.columns)
  // The step may call volatile functions, so the output of an earlier statement must not be reused.
  const settings = { ...spec.settings, nonce: randomUUID() }
  if (step.parts === 1 && bytesOfAll(step.inputs) < tuning.wholeBytes) {
    const collected = await tryCollect(step, spec, settings, action)
    if (collected !== undefined) return collected
  }
  const shuffled = await resultOf(step, { runner: new StepRunner(environment, settings, action), tuning })
  if (shuffled.bytes <= COLLECTED_BYTES_MAX) {
    const collected = await tryCollect(reading(shuffled, 'a small result'), spec, settings, action)
    if (collected !== undefined) return collected
  }
  const { relation } = await storeResult({ relation: shuffled, steps: [] }, store, action)
  return { kind: 'files', relation }
}

/** Runs a step of one task. It gives up, and returns undefined, once the output exceeds `COLLECTED_BYTES_MAX`. */
async function tryCollect(
  step: Step,
  { environment }: QuerySpec,
  settings: QuerySettings,
  { options: { signal, labels, taskTimeoutMs } }: ActionContext,
): Promise<Collected | undefined> {
  const pairs = fragmentOf(step, ONE_BUCKET, settings)
  const options = { signal, ...(labels && { labels }) }
  const plan = await freeze(pairs, { kind: 'collect' }, environment, { ...options, taskTimeoutMs })
  const job = { ...options, name: pairs.label, step: pairs.step, ordered: true, isHelper: true }
  const pieces: Uint8Array[] = []
  const sizes = { bytes: 0, rows: 0 }
  for await (const { rows } of partials(environment.runner, plan, job)) {
    for (const [, value] of rows as [number, Uint8Array | ExchangeSizes][]) {
      if (value instanceof Uint8Array) {
        pieces.push(value)
        sizes.bytes += value.length
      } else sizes.rows += value.rows
    }
    if (sizes.bytes > COLLECTED_BYTES_MAX) return undefined
  }
  const relation: Exchange = {
    kind: 'exchange',
    columns: step.columns,
    lineage: parallelize(pieces, 1),
    cut: ONE_BUCKET.cut,
    filled: [0],
    tables: [...new Set(step.inputs.flatMap(input => tablesOf(input.relation)))],
    ...sizes,
  }
  return { kind: 'collected', relation, pieces }
}

async function queryPieces(
  pieces: readonly Uint8Array[],
  name: string,
  sql: string,
  { options: { signal } }: ActionContext,
): Promise<unknown[][]> {
  if (pieces.length === 0) return []
  await using database = await Database.open({ signal })
  const paths: string[] = []
  let isOpen = false
  for (const piece of pieces) {
    if (!isOpen && piece.length > 0) paths.push(database.newPath())
    isOpen = piece.length > 0
    if (isOpen) appendFileSync(paths.at(-1)!, piece)
  }
  return await database.rows(`WITH ${identifier(name)} AS (FROM ${reader('parquet', paths, [])}) ${sql}`)
}
