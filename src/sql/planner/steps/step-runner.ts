import type { StoredColumnsOf } from '../../../rdd/io/formats/schema/temporal-columns.ts'
import type { Destination } from '../../../rdd/plan/destination.ts'
import { randomUUID } from 'node:crypto'
import pLimit from 'p-limit'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { parseColumns, sqlName } from '../../../rows/types/duckdb-types.ts'
import { isExchangeable } from '../../duckdb/exchange-types.ts'
import { combined, namedByContent, steps, VALUES } from '../../../rdd/lineage/builders.ts'
import { freeze, type FreezeEnvironment } from '../../../rdd/lineage/freeze.ts'
import { builtin, type Lineage, type Probe } from '../../../rdd/lineage/lineage.ts'
import { partials } from '../../../rdd/lineage/requester.ts'
import type {
  BucketRows,
  Column,
  Cut,
  ExchangeSizes,
  FragmentOutput,
  QuerySettings,
} from '../../../rdd/plan/fragment.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { fragmentOf, type StepLineage } from './fragment-of.ts'
import { reportOf, tablesOf } from './loads.ts'
import type { StepOutline } from './step-outline.ts'
import { bytesOf, hasLongRows, type Exchange } from './relation.ts'
import { withRowCounts } from './row-counts.ts'
import { plannedPeers, type ProfiledStep, type SqlStep, type Step } from './step.ts'
import type { StepProfile } from '../../../rdd/plan/schema/step-profile.ts'

/** The action for which a query is planned. Without `runsJobs` it is a dry run, as for `explain()`. */
export interface ActionContext extends Pick<Probe, 'runsJobs' | 'isForCaller'> {
  /** `mayUse` tells which columns the query that is being bound may read. @default all */
  options: Probe['options'] & {
    mayUse?: ((column: string) => boolean) | undefined
    /** The table that the action writes, if any. */
    destination?: Destination | undefined
    /** The columns to which the action adds rows, if any. */
    storedColumns?: StoredColumnsOf | undefined
    /** Whether the action stores a column of an RDD unchanged in the one of its name. @default none */
    storesAsIs?: ((column: string) => boolean) | undefined
    /** Like `mergesSchema`, but only for the sources of DataFrames. */
    mergesFrames?: boolean | undefined
    /** Set if the action can start over, and so can read rows without replicas. */
    restartable?: Restartable | undefined
    /** Steps run even if peers have their output, and their reports get profiles. */
    isProfiled?: boolean | undefined
    /** The results of the queries that a dry run has planned so far. Several of its queries may read the same one. */
    estimates?: WeakMap<object, { relation: Exchange; steps: SqlStep[] }> | undefined
  }
}

/** The first attempt of an action whose caller gets no row before it has succeeded. */
export interface Restartable {
  /** The tables that no earlier action and no other query reads. */
  tables: Set<object>
  /** It reads a pinned copy of one of them. */
  hasPinned: boolean
  /** The caller has seen nothing of those rows. */
  hasFailed: boolean
}

export interface StepHooks {
  outlineOf?(step: Step): Promise<StepOutline>
  /** Sees each step before it runs. */
  inspect?(step: Step): Promise<void>
}

/** What plans call a step that only serves the planner. Its SQL has operations that the user never asked for. */
type HelperName = 'sample' | 'row count' | 'udf trial' | 'repartition' | 'coalesce'

/** A dry run assumes this selectivity and row size for each step. */
const DRY_RUN_ESTIMATE = { selectivity: 0.01, rowBytes: 32 } as const

/** The jobs that one query has at the leader at once. Further steps wait in order. */
const JOBS_MAX = 128

/**
 * Runs each step of a query as a job whose lineage includes the earlier steps. Peers identify step outputs by
 * fingerprint and recompute lost ones, as for any shuffle.
 */
export class StepRunner {
  /** The steps so far, in start order. Those of concurrent branches follow each other in the order of the query. */
  readonly reports: ProfiledStep[] = []
  readonly #environment: FreezeEnvironment
  #settings: QuerySettings
  readonly #action: ActionContext
  readonly #hooks: StepHooks
  #isDeterministic = true
  /** All branches of a query share it. */
  #limit = pLimit(JOBS_MAX)

  constructor(
    environment: FreezeEnvironment,
    settings: QuerySettings,
    action: ActionContext,
    hooks: StepHooks = {},
  ) {
    this.#hooks = hooks
    this.#environment = environment
    this.#settings = action.options.isProfiled ? { ...settings, nonce: randomUUID() } : settings
    this.#action = action
  }

  /** A runner with its own reports, whose steps the signal cancels. */
  branch(signal: AbortSignal): StepRunner {
    const { options } = this.#action
    const either = options.signal === undefined ? signal : AbortSignal.any([options.signal, signal])
    const action = { ...this.#action, options: { ...options, signal: either } }
    const branch = new StepRunner(this.#environment, this.#settings, action, this.#hooks)
    branch.#settings = this.#settings
    branch.#isDeterministic = this.#isDeterministic
    branch.#limit = this.#limit
    return branch
  }

  /** @throws NotDistributable for column types that cannot be shuffled */
  async exchange(step: Step, wanted: Cut, name?: HelperName): Promise<Exchange> {
    // Every reader fetches an output of few rows whole, which is not small if they are long.
    const cut = wanted.by === 'hash' && step.inputs.some(hasLongRows) ? { ...wanted, rowsMin: 0 } : wanted
    const { parts, columns } = step
    checkExchangeable(columns)
    const sizesBucket = bucketsOf(cut, parts)
    const output: FragmentOutput = {
      kind: 'exchange',
      cut,
      sizesBucket,
      countsBuckets: true,
      isTuned: true,
    }
    const { report, lineage: pairs } = await this.#prepare(step, output, name)
    const by = { kind: 'custom', partitions: sizesBucket + 1, fn: builtin('identity') } as const
    const shuffled = namedByContent(combined(namedByContent(pairs), 'exchange', by, { kind: 'none' }))
    const lineage = namedByContent(steps(shuffled, 'exchange', [VALUES]))
    const tables = [...new Set(step.inputs.flatMap(({ relation }) => tablesOf(relation)))]
    const exchange = {
      kind: 'exchange',
      columns,
      lineage,
      cut,
      peers: plannedPeers(step),
      tables,
      step: pairs.step,
    } as const
    const buckets = Array.from({ length: sizesBucket }, (_, bucket) => bucket)
    if (!this.#action.runsJobs) {
      const bytes =
        DRY_RUN_ESTIMATE.selectivity *
        step.inputs.reduce((sum, input) => sum + bytesOf(input.relation, input.columns), 0)
      return { ...exchange, bytes, rows: bytes / DRY_RUN_ESTIMATE.rowBytes, filled: buckets }
    }
    await this.#hooks.inspect?.(step)
    const sizes = await this.#limit(() =>
      this.#collect<ExchangeSizes>(lineage, [sizesBucket], pairs, { report }),
    )
    report.rows = sizes.reduce((sum, { rows }) => sum + rows, 0)
    report.bytes = sizes.reduce((sum, { bytes }) => sum + bytes, 0)
    Object.assign(pairs.step, { rows: Math.round(report.rows), bytes: Math.round(report.bytes) })
    const filled = new Set(sizes.flatMap(each => each.filled))
    // A task retried over nondeterministic input may fill different buckets.
    const isDeterministic = this.#isDeterministic && cut.by === 'hash'
    // Each task has written one entry, and a bucket is read in the order of the tasks.
    const mapRows = sizes.map(each => each.bucketRows ?? [])
    return {
      ...exchange,
      rows: report.rows,
      bytes: report.bytes,
      bucketRows: summed(mapRows.flat()),
      mapRows,
      filled: buckets.filter(bucket => !isDeterministic || filled.has(bucket)),
    }
  }

  /** Makes later steps batch their rows for this memory, so that a larger peer recomputes an exchange byte for byte. */
  assumeTaskBytes(taskBytes: number): void {
    if (Number.isFinite(taskBytes)) this.#settings = { ...this.#settings, taskBytes: Math.floor(taskBytes) }
  }

  /** Declares that later steps may read rows that change when recomputed. */
  expectChanges(): void {
    this.#isDeterministic = false
  }

  /** Runs a step only to obtain its schema. */
  async columnsOf(step: Step): Promise<TypedColumn[]> {
    const lineage = fragmentOf(step, { kind: 'columns' }, this.#settings)
    const job = { label: 'sql: columns', step: lineage.step }
    return parseColumns(await this.#collect<Column>(lineage, [0], job))
  }

  /** Collects a step's small result for the planner, in any order. Undefined in a dry run. */
  async rowsOf<Row>(step: Step, name?: HelperName): Promise<Row[] | undefined> {
    const { report, lineage } = await this.#prepare(step, { kind: 'rows', options: { dates: 'date' } }, name)
    if (!this.#action.runsJobs) return undefined
    await this.#hooks.inspect?.(step)
    const all = Array.from({ length: step.parts }, (_, part) => part)
    const rows = await this.#collect<Row>(lineage, all, lineage, { report })
    lineage.step.rows = rows.length
    return rows
  }

  /** Runs the last step of a query for its profile, and discards its rows. As text, no value fails to convert. */
  async drain(step: Step): Promise<ProfiledStep> {
    const { report, lineage } = await this.#prepare(step, { kind: 'rows', options: { asText: true } })
    const all = Array.from({ length: step.parts }, (_, part) => part)
    await this.#collect(lineage, all, lineage, { report, kind: 'count' })
    return report
  }

  /** Adds the step to the reports, and builds its lineage. */
  async #prepare(
    step: Step,
    output: FragmentOutput,
    name?: HelperName,
  ): Promise<{ report: ProfiledStep; lineage: StepLineage }> {
    const report = reportOf(step, this.#action.runsJobs)
    this.reports.push(report)
    const outline = await this.#hooks.outlineOf?.(step)
    const operations = name === undefined ? outline?.operations : [name]
    const planned = outline?.traits ? { ...step, traits: outline.traits } : step
    const counted = withRowCounts(planned, this.#action)
    const lineage = fragmentOf(counted, output, this.#settings)
    if (operations) lineage.step.operations = report.operations = operations
    if (name === undefined && outline?.computes?.length) lineage.step.computes = outline.computes
    return { report, lineage }
  }

  async #collect<Row>(
    lineage: Lineage,
    only: number[],
    { label: name, step }: Pick<StepLineage, 'label' | 'step'>,
    { report, kind = 'collect' }: { report?: ProfiledStep; kind?: 'collect' | 'count' } = {},
  ): Promise<Row[]> {
    const { signal, labels, taskTimeoutMs, isProfiled } = this.#action.options
    const onProfile =
      isProfiled && report ? (profile: StepProfile) => void (report.profile = profile) : undefined
    const options = { signal, ...(labels && { labels }) }
    const plan = await freeze(lineage, { kind }, this.#environment, { ...options, taskTimeoutMs })
    const run = { ...options, name, step, onProfile, ordered: false, isHelper: true }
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

/** @throws NotDistributable for column types that cannot be shuffled */
export function checkExchangeable(columns: readonly TypedColumn[]): void {
  const unsupported = columns.find(({ type }) => !isExchangeable(type))
  if (unsupported !== undefined)
    throw new NotDistributable(
      `values of the type ${sqlName(unsupported.type)} cannot be shuffled between peers`,
    )
}
