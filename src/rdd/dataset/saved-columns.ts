import { SchemaInferrer, type RowSchema } from '../io/formats/row-schema.ts'
import type { RowFormat } from '../io/formats/packed-rows.ts'
import { steps } from '../lineage/builders.ts'
import { freeze } from '../lineage/freeze.ts'
import { builtin, type LineageStep, type Probe } from '../lineage/lineage.ts'
import { foldInOrder, partials, resultPartitions } from '../lineage/requester.ts'
import { packed, type Sink } from '../lineage/saved-lineage.ts'
import { runsUserCode } from '../lineage/user-code.ts'
import { derived, type Dataset } from './dataset.ts'
import { checkOutput, save, writeParts, type SaveOptions } from './saving.ts'
import { TemporaryCache } from './temporary-cache.ts'

/** Rows sampled per partition to infer the columns of a save. PySpark samples a hundred in total. */
const SAMPLE_ROWS = 1_000

/** The options of the action that needs the columns. */
type JobOptions = Probe['options']

/** Rows whose columns are known. */
export interface InferredRows extends Disposable {
  seen: RowSchema
  /** The rows to write. */
  dataset: Dataset
  /** All rows are computed and cached until this is disposed, and accumulators have counted them. */
  isCached: boolean
}

/** Saves in a format whose part files all have the same columns, and infers these unless they were named. */
export async function saveWithColumns(
  dataset: Dataset,
  path: string,
  sink: Sink,
  options: SaveOptions = {},
): Promise<void> {
  const { name, inferred } = sink
  if (inferred === undefined) return save(dataset, path, sink, options)
  const { signal, taskTimeoutMs } = options
  const labels = dataset.environment.runner.labels(options)
  if (!(await checkOutput(dataset, path, sink, options))) return
  using rows = await inferColumns(
    dataset,
    name,
    inferred.format,
    { signal, labels, taskTimeoutMs },
    sink.layout.partitionBy,
  )
  await writeParts(rows.dataset, path, inferred.sinkOf(rows.seen), options, labels, rows.isCached)
}

/** Runs the user's functions once and caches the rows. A dataset without any is cheaper to sample and read again. */
export async function inferColumns(
  dataset: Dataset,
  name: string,
  format: RowFormat,
  options: JobOptions,
  partitionBy: readonly string[] = [],
): Promise<InferredRows> {
  if (!runsUserCode(dataset.lineage)) {
    const seen = await sampleColumns(dataset, name, format, options)
    return { seen, dataset, isCached: false, [Symbol.dispose]() {} }
  }
  using stack = new DisposableStack()
  const cache = stack.use(
    new TemporaryCache(derived(dataset, packed(dataset.lineage, name, format, partitionBy)), name),
  )
  const summary = new SchemaInferrer()
  await gather(cache.dataset, name, { op: 'flatMap', fn: builtin('packedSummary') }, summary, options, false)
  await cache.registered(options)
  const rows = steps(cache.dataset.lineage, name, [{ op: 'flatMap', fn: builtin('unpackRows') }])
  const held = stack.move()
  return {
    seen: summary.schema(),
    dataset: derived(dataset, rows),
    isCached: true,
    [Symbol.dispose]: () => held.dispose(),
  }
}

/** Samples the first rows of each partition. If a Parquet column is null in all, a second job finds its first value. */
export async function sampleColumns(
  dataset: Dataset,
  name: string,
  format: RowFormat,
  options: JobOptions,
): Promise<RowSchema> {
  const summary = new SchemaInferrer()
  const sample = (open: readonly string[]): Promise<void> => {
    const fn = builtin('lookAtRows', [], [SAMPLE_ROWS, open])
    return gather(dataset, name, { op: 'stream', fn }, summary, options, true)
  }
  await sample([])
  const open = summary.schema().columns.flatMap(([column, kind]) => (kind === null ? [column] : []))
  if (format === 'parquet' && open.length > 0) await sample(open)
  return summary.schema()
}

/** Runs a job whose last step summarizes the columns of each partition. */
async function gather(
  { lineage, environment }: Dataset,
  name: string,
  step: LineageStep,
  summary: SchemaInferrer,
  { signal, labels, taskTimeoutMs }: JobOptions,
  isHelper: boolean,
): Promise<void> {
  const shared = { signal, ...(labels && { labels }) }
  const sampling = steps(lineage, name, [step])
  const plan = await freeze(sampling, { kind: 'collect' }, environment, { ...shared, taskTimeoutMs })
  const run = { ...shared, name: `${name}: columns`, isHelper, ordered: false }
  await foldInOrder(partials(environment.runner, plan, run), resultPartitions(plan), rows => {
    for (const row of rows) summary.merge(row as RowSchema)
  })
}
