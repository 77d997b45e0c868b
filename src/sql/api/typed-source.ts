import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { ParquetType } from '../../rdd/io/formats/parquet/parquet-types.ts'
import { steps } from '../../rdd/lineage/builders.ts'
import { freeze } from '../../rdd/lineage/freeze.ts'
import { builtin } from '../../rdd/lineage/lineage.ts'
import { runsUserCode } from '../../rdd/lineage/user-code.ts'
import type { DatasetSource, ActionContext } from './query-engine.ts'
import type { Dataset } from '../../rdd/dataset/dataset.ts'
import { storeResult } from './stored-results.ts'

/** Wraps a dataset of objects as a table. The tasks that compute its rows encode them as Parquet. */
export async function typedSource(
  { operator, subject }: { operator: string; subject: string },
  dataset: Dataset,
  types: Readonly<Record<string, ParquetType>>,
  { signal, labels }: ActionContext['options'],
): Promise<DatasetSource> {
  const options = { signal, ...(labels && { labels }) }
  const names = Object.keys(types)
  if (names.length === 0)
    throw sqlInvalid(
      `${subject} has no columns: its rows must be objects, and if there are none, name them with { rows, columns: { id: 'INT64' } }`,
    )
  if (new Set(names.map(folded)).size < names.length)
    throw sqlInvalid(`${subject} has columns whose names differ only in case, which SQL cannot tell apart`)
  const fn = builtin('parquetBytes', [], [{ columns: { ...types }, codec: 'UNCOMPRESSED' }, operator])
  const { environment } = dataset
  const { nodes } = await freeze(dataset.lineage, { kind: 'collect' }, environment, options)
  // User functions and upstream queries may be nondeterministic.
  const mayChange = runsUserCode(dataset.lineage) || nodes.some(({ op }) => op === 'fragment')
  const { datasetSource } = await import('./query-engine.ts')
  return datasetSource(
    steps(dataset.lineage, 'sql', [{ op: 'stream', fn }]),
    types,
    nodes.at(-1)!.partitions,
    { environment, store: storeResult.bind(undefined, environment), mayChange },
  )
}
