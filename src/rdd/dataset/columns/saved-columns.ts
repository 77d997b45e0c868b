import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { ParquetSaveOptions } from '../../io/formats/parquet/parquet-bytes.ts'
import type { RowSchema } from '../../io/formats/schema/row-schema.ts'
import { hasTemporalColumns, withStoredText } from '../../io/formats/schema/temporal-columns.ts'
import { parquetSink, type PartitionOptions, type Sink } from '../../lineage/saved-lineage.ts'
import type { Dataset } from '../dataset.ts'
import { inferColumns } from './inferred-columns.ts'
import { firstFileTypes, withRowTypes } from './row-types.ts'
import { checkOutput, save, writeParts, type SaveOptions } from '../saving/saving.ts'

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
  const mayDiffer = hasTemporalColumns(rows.seen) || rows.seen.columns.some(([, kind]) => kind === 'text')
  const stored = options.mode === 'append' && mayDiffer ? await firstFileTypes(dataset, path, { signal }) : []
  const declared = inferred.inference?.types ?? {}
  const seen = withStoredJson(
    withStoredText(rows.seen, stored, declared, dataset.environment.onWarning),
    stored,
  )
  await writeParts(rows.dataset, path, inferred.sinkOf(seen), options, { labels, isCounted: rows.isCached })
}

/** Releases up to 0.3.0 stored the strings of `toJSON` as JSON, and appended files must match theirs. */
function withStoredJson(seen: RowSchema, stored: readonly TypedColumn[]): RowSchema {
  const isJson = (name: string): boolean =>
    stored.some(each => each.name === name && each.type.kind === 'json')
  return {
    ...seen,
    columns: seen.columns.map(([name, kind]) => [name, kind === 'text' && isJson(name) ? 'object' : kind]),
  }
}
