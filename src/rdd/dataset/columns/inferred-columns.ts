import { isOpen } from '../../io/formats/schema/column-kinds.ts'
import { SchemaInferrer, type Inference, type RowSchema } from '../../io/formats/schema/row-schema.ts'
import { steps } from '../../lineage/builders.ts'
import { freeze } from '../../lineage/freeze.ts'
import { builtin, type Lineage, type LineageStep, type Probe } from '../../lineage/lineage.ts'
import { foldInOrder, partials, resultPartitions } from '../../lineage/requester.ts'
import { packed, type Inferring } from '../../lineage/saved-lineage.ts'
import { runsUserCode } from '../../lineage/user-code.ts'
import type { Summaries } from '../caching/cache-all.ts'
import { derived, type Dataset } from '../dataset.ts'
import { TemporaryCache } from '../caching/temporary-cache.ts'

/** The jobs that infer the columns of a dataset. */

/** Rows sampled per partition to infer the columns of a save. PySpark samples a hundred in total. */
const SAMPLE_ROWS = 1_000

/** The options of the action that needs the columns. */
type JobOptions = Probe['options']

/** Computes a dataset once, and returns the lineage of a copy that outlives the action. */
export type Pin = <Summary>(dataset: Dataset, summaries?: Summaries<Summary>) => Promise<Lineage>

/** Rows whose columns are known. */
export interface InferredRows extends Disposable {
  seen: RowSchema
  /** The rows to write. */
  dataset: Dataset
  /** All rows are computed and cached until this is disposed, and accumulators have counted them. */
  isCached: boolean
}

/**
 * Finds the columns of an RDD's rows before a save or a query needs them. If the RDD has user functions, it runs them
 * once and caches the rows for the job that follows. Otherwise sampling and reading again is cheaper.
 * @param options.pin Takes the place of that cache.
 */
export async function inferColumns(
  dataset: Dataset,
  name: string,
  inferring: Inferring,
  { pin, ...options }: JobOptions & { pin?: Pin | undefined },
  partitionBy: readonly string[] = [],
): Promise<InferredRows> {
  if (!runsUserCode(dataset.lineage)) {
    const seen = await sampleColumns(dataset, name, inferring, options)
    return { seen, dataset, isCached: false, [Symbol.dispose]() {} }
  }
  const { inference, encoding = {} } = inferring
  const cached = async (lineage: Lineage, unpack: LineageStep): Promise<InferredRows> => {
    using stack = new DisposableStack()
    const summary = new SchemaInferrer()
    const picker = 'packedSummary'
    const picking = { op: 'flatMap', fn: builtin(picker) } as const
    const take = (schema: RowSchema): void => summary.merge(schema)
    const rows = derived(dataset, lineage)
    const copy =
      (await pin?.(rows, { picker, take })) ??
      stack.use(await cacheWithSummaries(rows, name, picking, take, options)).dataset.lineage
    warnOfAbsent(dataset, name, inferring, summary.schema())
    const held = stack.move()
    return {
      seen: summary.schema(),
      dataset: derived(dataset, steps(copy, name, [unpack])),
      isCached: true,
      [Symbol.dispose]: () => held.dispose(),
    }
  }
  // Rows with partition columns are sorted by folder before they are written.
  if (inference !== undefined && partitionBy.length === 0) {
    const fn = builtin('packGroups', [], [name, inference, encoding])
    const groups = steps(dataset.lineage, name, [{ op: 'stream', fn }])
    return await cached(groups, { op: 'stream', fn: builtin('unpackGroups') })
  }
  const rows = packed(dataset.lineage, name, inferring, partitionBy)
  return await cached(rows, { op: 'flatMap', fn: builtin('unpackRows') })
}

/**
 * Computes a dataset whose partitions have summaries among their elements, and caches it.
 * @param picking Keeps only the summaries, which `take` gets in the order of the partitions.
 */
export async function cacheWithSummaries<Summary>(
  dataset: Dataset,
  name: string,
  picking: LineageStep,
  take: (summary: Summary) => void,
  options: JobOptions,
): Promise<TemporaryCache> {
  using stack = new DisposableStack()
  const cache = stack.use(new TemporaryCache(dataset, name))
  await gather(cache.dataset, name, picking, take, options, false)
  await cache.registered(options)
  stack.move()
  return cache
}

/** Samples the first rows of each partition. If a Parquet column is null in all, a second job finds its first value. */
export async function sampleColumns(
  dataset: Dataset,
  name: string,
  inferring: Inferring,
  options: JobOptions,
): Promise<RowSchema> {
  const { inference } = inferring
  const summary = new SchemaInferrer()
  // Small files share a partition, so a new column may begin at any row.
  const rows = options.mergesSchema === true ? Number.MAX_SAFE_INTEGER : SAMPLE_ROWS
  const sample = (open: readonly string[]): Promise<void> => {
    const fn = builtin('lookAtRows', [], [rows, open, ...(inference === undefined ? [] : [inference])])
    return gather(
      dataset,
      name,
      { op: 'stream', fn },
      (schema: RowSchema) => summary.merge(schema),
      options,
      true,
    )
  }
  await sample([])
  if (inference === undefined) return summary.schema()
  const open = summary
    .schema()
    .columns.flatMap(([column, kind]) =>
      isOpen(kind) && !Object.hasOwn(inference.types, column) ? [column] : [],
    )
  open.push(...absent(inference, summary.schema()))
  if (open.length > 0 && rows === SAMPLE_ROWS) await sample(open)
  warnOfAbsent(dataset, name, inferring, summary.schema())
  return summary.schema()
}

/** The declared columns that no row has. */
function absent({ declared }: Inference, { columns }: RowSchema): string[] {
  return columns.length === 0 ? [] : declared.filter(name => !columns.some(([column]) => column === name))
}

/** A misspelt name would add an empty column, and leave the one that was meant to inference. */
export function warnOfAbsent(
  { environment }: Dataset,
  name: string,
  { inference }: Inferring,
  seen: RowSchema,
): void {
  for (const column of inference === undefined ? [] : absent(inference, seen))
    environment.onWarning(`${name}(): types names the column "${column}", which no row has, so it is null`)
}

/**
 * Runs a job whose last step summarizes the columns of each partition.
 * @param isHelper The job only samples the rows. Otherwise it computes all of them.
 */
async function gather<Summary>(
  { lineage, environment }: Dataset,
  name: string,
  step: LineageStep,
  take: (summary: Summary) => void,
  { signal, labels, taskTimeoutMs, mergesSchema }: JobOptions,
  isHelper: boolean,
): Promise<void> {
  const shared = { signal, ...(labels && { labels }) }
  const sampling = steps(lineage, name, [step])
  const plan = await freeze(sampling, { kind: 'collect' }, environment, {
    ...shared,
    taskTimeoutMs,
    mergesSchema,
  })
  const statementStep = isHelper ? 'sample columns' : 'compute rows'
  const names = { name: `${name}: columns`, title: `${name}: ${statementStep}`, statementStep } as const
  const run = { ...shared, ...names, isHelper, ordered: false }
  await foldInOrder(partials(environment.runner, plan, run), resultPartitions(plan), rows => {
    for (const row of rows) take(row as Summary)
  })
}
