import type { ParquetSaveOptions } from '../io/formats/parquet/parquet-bytes.ts'
import { inferredTypes } from '../io/formats/schema/row-schema.ts'
import { origin } from '../lineage/builders.ts'
import { parquetSink, type PartitionOptions, type Sink } from '../lineage/saved-lineage.ts'
import { isEmpty } from './actions/element-actions.ts'
import { derived, type Dataset } from './dataset.ts'
import { inferColumns } from './inferred-columns.ts'
import { withRowTypes } from './row-types.ts'
import { checkOutput, save, writeParts, type SaveOptions } from './saving.ts'

export async function saveAsParquet(
  given: Dataset,
  path: string,
  options: SaveOptions & PartitionOptions & ParquetSaveOptions = {},
): Promise<void> {
  const labels = given.environment.runner.labels(options)
  const { dataset, inference } = await withRowTypes(given, 'saveAsParquet', options, path)
  await saveWithColumns(dataset, path, parquetSink(options, inference), options, labels)
}

/** Saves in a format whose part files all have the same columns, and infers these unless they were named. */
export async function saveWithColumns(
  dataset: Dataset,
  path: string,
  sink: Sink,
  options: SaveOptions = {},
  labels = dataset.environment.runner.labels(options),
): Promise<void> {
  const { name, inferred } = sink
  if (inferred === undefined) return save(dataset, path, sink, options, labels)
  const { signal, taskTimeoutMs } = options
  if (!(await checkOutput(dataset, path, sink, options))) return
  using rows = await inferColumns(
    dataset,
    name,
    inferred,
    { signal, labels, taskTimeoutMs },
    sink.layout.partitionBy,
  )
  // Other engines cannot read a Parquet file without columns.
  const hasNoFiles =
    inferred.inference !== undefined &&
    Object.keys(inferredTypes(rows.seen, inferred.inference.types)).length === 0 &&
    (await isEmpty(rows.dataset, { signal }))
  const written = hasNoFiles
    ? derived(dataset, { op: 'parallelize', ...origin(name), slices: [] })
    : rows.dataset
  await writeParts(written, path, inferred.sinkOf(rows.seen), options, labels, rows.isCached)
}
