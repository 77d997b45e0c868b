import { isExchangeable } from '../../duckdb/carried-types.ts'
import { combined, namedByContent, steps, VALUES } from '../../../rdd/lineage/builders.ts'
import { freeze, type FreezeEnvironment } from '../../../rdd/lineage/freeze.ts'
import { builtin, type Lineage, type Probe } from '../../../rdd/lineage/lineage.ts'
import { partials } from '../../../rdd/lineage/requester.ts'
import type { BucketRows, Column, Cut, ExchangeSizes, QuerySettings } from '../../../rdd/plan/fragment.ts'
import { NotDistributable } from '../../parser/unproven.ts'
import { fragmentOf, type StepLineage } from './fragment-of.ts'
import { reportOf, tablesOf } from './loads.ts'
import { bytesOf, type Exchange } from './relation.ts'
import { plannedPeers, type SqlStep, type Step } from './step.ts'

/** Of the action that needs the query. */
export type ActionContext = Pick<Probe, 'runsJobs' | 'options'>

/** Where nothing runs, a step is taken to pass on this part of what it reads, in rows of so many bytes. */
const DRY_RUN_ESTIMATE = { selectivity: 0.01, rowBytes: 32 } as const

/**
 * Runs the steps of a query, each as a job whose plan has the steps before it. Peers know their outputs by fingerprint, and
 * make again what they have lost, as for any shuffle.
 */
export class StepRunner {
  /** In the order in which they began. */
  readonly reports: SqlStep[] = []
  readonly #environment: FreezeEnvironment
  readonly #settings: QuerySettings
  readonly #action: ActionContext
  readonly #inspect: ((step: Step) => Promise<void>) | undefined
  #isDeterministic = true
  /** Settles when the steps with planned peers have ended that were begun so far. */
  #placed: Promise<unknown> = Promise.resolve()

  /** @param inspect Sees each step before it runs. */
  constructor(
    environment: FreezeEnvironment,
    settings: QuerySettings,
    action: ActionContext,
    inspect?: (step: Step) => Promise<void>,
  ) {
    this.#inspect = inspect
    this.#environment = environment
    this.#settings = settings
    this.#action = action
  }

  /** @throws Unproven for columns that no exchange carries */
  async exchange(step: Step, cut: Cut): Promise<Exchange> {
    const { parts, columns } = step
    checkExchangeable(columns)
    const sizesBucket = bucketsOf(cut, parts)
    const pairs = fragmentOf(
      step,
      { kind: 'exchange', cut, sizesBucket, countsBuckets: true },
      this.#settings,
    )
    const by = { kind: 'custom', partitions: sizesBucket + 1, fn: builtin('identity') } as const
    const shuffled = namedByContent(combined(namedByContent(pairs), 'exchange', by, { kind: 'none' }))
    const lineage = namedByContent(steps(shuffled, 'exchange', [VALUES]))
    const report = reportOf(step, this.#action.runsJobs)
    this.reports.push(report)
    const tables = [...new Set(step.inputs.flatMap(({ relation }) => tablesOf(relation)))]
    const exchange = { kind: 'exchange', columns, lineage, cut, tables, step: pairs.step } as const
    const buckets = Array.from({ length: sizesBucket }, (_, bucket) => bucket)
    if (!this.#action.runsJobs) {
      const bytes =
        DRY_RUN_ESTIMATE.selectivity *
        step.inputs.reduce((sum, input) => sum + bytesOf(input.relation, input.columns), 0)
      return { ...exchange, bytes, rows: bytes / DRY_RUN_ESTIMATE.rowBytes, filled: buckets }
    }
    await this.#inspect?.(step)
    const sizes = await this.#enqueue(step, () => this.#collect<ExchangeSizes>(lineage, [sizesBucket], pairs))
    report.rows = sizes.reduce((sum, { rows }) => sum + rows, 0)
    report.bytes = sizes.reduce((sum, { bytes }) => sum + bytes, 0)
    Object.assign(pairs.step, { rows: Math.round(report.rows), bytes: Math.round(report.bytes) })
    const filled = new Set(sizes.flatMap(each => each.filled))
    // A task that runs again over what is not the same each time may fill other buckets.
    const isDeterministic = this.#isDeterministic && cut.by === 'hash'
    return {
      ...exchange,
      rows: report.rows,
      bytes: report.bytes,
      bucketRows: summed(sizes.flatMap(each => each.bucketRows ?? [])),
      filled: buckets.filter(bucket => !isDeterministic || filled.has(bucket)),
    }
  }

  /** From now on steps may read rows that come out differently when they are made again. */
  expectChanges(): void {
    this.#isDeterministic = false
  }

  /** Runs a step for nothing but its columns. */
  async columnsOf(step: Step): Promise<Column[]> {
    const lineage = fragmentOf(step, { kind: 'columns' }, this.#settings)
    return await this.#collect<Column>(lineage, [0], { label: 'sql: columns', step: lineage.step })
  }

  /** Runs a step whose few rows the planner needs, in no order. Undefined where nothing runs. */
  async rowsOf<Row>(step: Step): Promise<Row[] | undefined> {
    this.reports.push(reportOf(step, this.#action.runsJobs))
    if (!this.#action.runsJobs) return undefined
    await this.#inspect?.(step)
    const lineage = fragmentOf(step, { kind: 'rows', options: {} }, this.#settings)
    const all = Array.from({ length: step.parts }, (_, part) => part)
    const rows = await this.#collect<Row>(lineage, all, lineage)
    lineage.step.rows = rows.length
    return rows
  }

  /** Steps that each plan for all workers run one at a time. Else tasks would find their peers busy, and read from afar. */
  #enqueue<T>(step: Step, run: () => Promise<T>): Promise<T> {
    if (step.parts === 1 || plannedPeers(step) === undefined) return run()
    const result = this.#placed.then(run)
    this.#placed = result
    // The steps that wait fail with it. A rewrite may go on without them.
    result.catch(() => {
      if (this.#placed === result) this.#placed = Promise.resolve()
    })
    return result
  }

  async #collect<Row>(
    lineage: Lineage,
    only: number[],
    { label: name, step }: Pick<StepLineage, 'label' | 'step'>,
  ): Promise<Row[]> {
    const { signal, labels, taskTimeoutMs } = this.#action.options
    const options = { signal, ...(labels && { labels }) }
    const plan = await freeze(lineage, { kind: 'collect' }, this.#environment, { ...options, taskTimeoutMs })
    const run = { ...options, name, step, ordered: false, isHelper: true }
    const found: unknown[][] = []
    for await (const { rows } of partials(this.#environment.runner, { ...plan, only }, run)) found.push(rows)
    return found.flat() as Row[]
  }
}

function summed(counts: BucketRows): BucketRows {
  const sums = new Map<number, number>()
  for (const [bucket, rows] of counts) sums.set(bucket, (sums.get(bucket) ?? 0) + rows)
  return [...sums]
}

function bucketsOf(cut: Cut, parts: number): number {
  if (cut.by === 'range') return cut.bounds.length + 1
  return cut.by === 'hash' ? cut.buckets + 1 : cut.by === 'part' ? parts : 1
}

/** @throws Unproven for columns that no exchange carries */
export function checkExchangeable(columns: readonly Column[]): void {
  const odd = columns.find(({ type }) => !isExchangeable(type))
  if (odd !== undefined)
    throw new NotDistributable(`values of the type ${odd.type} cannot be shuffled between peers`)
}
