import { randomUUID } from 'node:crypto'
import { appendFileSync } from 'node:fs'
import { freeze } from '../../rdd/lineage/freeze.ts'
import { partials } from '../../rdd/lineage/requester.ts'
import { parallelize } from '../../rdd/lineage/sources.ts'
import type { ExchangeSizes, FragmentOutput, QuerySettings } from '../../rdd/plan/fragment.ts'
import type { PlanNode } from '../../rdd/plan/plan.ts'
import { Database } from '../duckdb/database.ts'
import { isExchangeable } from '../duckdb/exchange-types.ts'
import { fixedOrigins } from '../duckdb/file-values.ts'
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
 * Stores the result of a statement's query, so that no task ever computes it again. A small one stays in this process, and
 * travels with the plans that read it. That takes fewer jobs than the replicated files of a large one.
 */

const COLLECTED_BYTES_MAX = 4 * 2 ** 20
const ONE_BUCKET = { kind: 'exchange', cut: { by: 'nothing' }, sizesBucket: 1 } satisfies FragmentOutput

export interface StoredRows {
  source: TableSource
  /** Removes the files of many rows at once. Otherwise they stay until the garbage collector finds them. */
  discard?: () => void
  /** Runs a query that reads only these rows, as the table `name`, without a job. It gives nothing for no rows. Absent if they are many. */
  queryLocally?: (name: string, sql: string) => Promise<unknown[][]>
}

interface StoredExchange {
  relation: Exchange
  /** The Parquet files of a collected result, in pieces. An empty piece ends a file. */
  pieces?: Uint8Array[]
}

/** A udf that seems deterministic may still read the clock through a package. */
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
  const { relation, pieces } = await withFallback(
    () => storeStep(last, query.spec, action),
    reason => Promise.reject(sqlInvalid(`${reason}: cast them to another type`)),
  )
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
  const { lineage } = relation
  const paths = lineage.op === 'files' ? lineage.paths : []
  if (pieces === undefined)
    return { source, nodes, discard: () => paths.forEach(path => environment.files.discard(path)) }
  return { source, nodes, queryLocally: (name, sql) => queryPieces(pieces, name, sql, action) }
}

async function storeStep(step: Step, spec: QuerySpec, action: ActionContext): Promise<StoredExchange> {
  const { environment, tuning, store } = spec
  checkExchangeable(step.columns)
  // The step may call volatile functions, so the output of an earlier statement must not be reused.
  const settings = { ...spec.settings, nonce: randomUUID() }
  const seemsSmall = step.parts === 1 && bytesOfAll(step.inputs) < tuning.wholeBytes
  const direct = seemsSmall ? await collect(step, spec, settings, action) : undefined
  if (direct !== undefined) return direct
  const relation = await resultOf(step, { runner: new StepRunner(environment, settings, action), tuning })
  const collected =
    relation.bytes <= COLLECTED_BYTES_MAX
      ? await collect(reading(relation, 'a small result'), spec, settings, action)
      : undefined
  return collected ?? (await storeResult({ relation, steps: [] }, store, action))
}

/** Runs a step of one task. Undefined if its output is too large. */
async function collect(
  step: Step,
  { environment }: QuerySpec,
  settings: QuerySettings,
  { options: { signal, labels, taskTimeoutMs } }: ActionContext,
): Promise<StoredExchange | undefined> {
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
  return { relation, pieces }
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
