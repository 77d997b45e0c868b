import type { TypedColumn } from '../../rows/types/data-type.ts'
import { parseDeclaredType, type ColumnTypes } from '../../rows/types/declared-types.ts'
import type { TableFiles } from '../delta/write/table-layout.ts'
import type { FreezeEnvironment } from '../../rdd/lineage/freeze.ts'
import type { Lineage } from '../../rdd/lineage/lineage.ts'
import { resultOf } from '../planner/subqueries/inner-queries.ts'
import { savedAs } from './saving/saved-formats.ts'
import { fragmentOf } from '../planner/steps/fragment-of.ts'
import { reportOf } from '../planner/steps/loads.ts'
import type { Exchange } from '../planner/steps/relation.ts'
import { StepRunner, type ActionContext } from '../planner/steps/step-runner.ts'
import { bucketByBucket, type Step } from '../planner/steps/step.ts'
import { TUNING } from '../planner/steps/tuning.ts'
import {
  plainSettings,
  storeResult,
  type ComputedResult,
  type ComputedSource,
  type Store,
} from './computed-source.ts'

interface DatasetSpec {
  environment: FreezeEnvironment
  store: Store
  /** Recomputing the dataset may yield different rows. */
  mayChange: boolean
  /** The number of rows, if it is known. */
  count: number | undefined
  /** The size of each column that is not stored, because its only query does not read it. */
  omitted: ReadonlyMap<string, number>
  /** The size of all columns, if a pinned copy has them as row groups, which tasks can read without encoding them. */
  encodedBytes: number | undefined
}

/** A dataset as a table. @param lineage Each of its partitions is the bytes of a Parquet file with these columns. */
export function datasetSource(
  lineage: Lineage,
  types: ColumnTypes,
  partitions: number,
  context: DatasetSpec,
): DatasetSource {
  const columns = Object.entries(types).map(([name, type]) => ({ name, type: parseDeclaredType(name, type) }))
  const filled = Array.from({ length: partitions }, (_, partition) => partition)
  const files: Exchange = {
    kind: 'exchange',
    columns,
    lineage,
    cut: { by: 'part' },
    filled,
    rows: 0,
    bytes: 0,
  }
  return new DatasetSource(files, context)
}

export class DatasetSource implements ComputedSource {
  #step: Step
  readonly #context: DatasetSpec
  #stored: ComputedResult | undefined

  constructor(files: Exchange, context: DatasetSpec) {
    this.#step = { ...bucketByBucket(files, 'the rows of a dataset'), mapsRows: true }
    this.#context = context
  }

  async columns(): Promise<TypedColumn[]> {
    return this.#step.columns
  }

  /** Like `SqlQuery.files`. The source must not have been stored. */
  files(saved: TableFiles): Lineage {
    const { step, output } = savedAs(this.#step, saved)
    return fragmentOf(step, output, plainSettings())
  }

  async relation(action: ActionContext): Promise<ComputedResult> {
    if (this.#context.mayChange && action.runsJobs) await this.store(action)
    return this.#stored ?? this.#asPinned() ?? (await this.#exchanged(action))
  }

  async store(action: ActionContext): Promise<void> {
    if (this.#stored !== undefined) return
    const result = await storeResult(
      this.#asWritten() ?? (await this.#exchanged(action)),
      this.#context.store,
      action,
    )
    const { omitted } = this.#context
    const bytes = omitted.values().reduce((sum, each) => sum + each, result.relation.bytes)
    this.#stored ??= this.#withoutOmitted(result, bytes)
    // The dataset may hold stored results of its own.
    this.#step = { ...this.#step, inputs: [] }
  }

  #asPinned(): ComputedResult | undefined {
    const { encodedBytes } = this.#context
    const written = this.#asWritten()
    return written && encodedBytes !== undefined ? this.#withoutOmitted(written, encodedBytes) : undefined
  }

  /** @param bytes Those of all columns. */
  #withoutOmitted({ relation, steps }: ComputedResult, bytes: number): ComputedResult {
    const columns = relation.columns.filter(({ name }) => !this.#context.omitted.has(name))
    return { relation: { ...relation, columns, bytes }, steps }
  }

  /** The dataset's own files. A step need rewrite them only to count their rows, or to coalesce a small result. */
  #asWritten(): ComputedResult | undefined {
    const { count = 0 } = this.#context
    const files = this.#step.inputs[0]?.relation
    if (count <= TUNING.mergeRows || files?.kind !== 'exchange') return undefined
    return { relation: { ...files, rows: count }, steps: [reportOf(this.#step, false)] }
  }

  async #exchanged(action: ActionContext): Promise<ComputedResult> {
    const runner = new StepRunner(this.#context.environment, plainSettings(), action)
    return { relation: await resultOf(this.#step, { runner, tuning: TUNING }), steps: runner.reports }
  }
}
