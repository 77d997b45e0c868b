import type { Dataset } from '../../../rdd/dataset/dataset.ts'
import type { SchemaOptions } from '../../../rdd/io/formats/parquet/parquet-bytes.ts'
import { ancestry, parentsOf, type Lineage } from '../../../rdd/lineage/lineage.ts'
import { isAnyTimestamp, type TypedColumn } from '../../../rows/types/data-type.ts'
import { parseSqlType } from '../../../rows/types/duckdb-types.ts'
import {
  fixedOrigins,
  NO_ORIGINS,
  readerOrigins,
  type ColumnOrigins,
  type FileColumn,
  type FileValue,
} from '../../duckdb/values/file-values.ts'

/** The columns of a dataset whose types were inferred from CSV or JSON files. */
export function datasetOrigins(
  { lineage }: Dataset,
  columns: readonly TypedColumn[],
  schema: SchemaOptions,
): ColumnOrigins {
  if (schema.columns !== undefined) return NO_ORIGINS
  const isReader = inferenceOf(lineage) !== undefined
  const ancestors = ancestry(lineage, each => (each.marks.made ? [each.marks.made.lineage] : parentsOf(each)))
  const fileColumn = ({ name, type }: TypedColumn): FileColumn | undefined => {
    // Functions may compute any column. Their numbers get the general warning for text columns, but Dates have none.
    if (Object.hasOwn(schema.types ?? {}, name) || !(isReader || isAnyTimestamp(type))) return undefined
    const reader = ancestors.map(each => readerOf(each, name)).find(Boolean)
    return reader && { name, type, reader }
  }
  const origins = readerOrigins(columns.map(fileColumn))
  if (isReader) return canReadAsText(lineage) ? origins : fixedOrigins(origins)
  const values = origins.values.map(each => each.map(value => ({ ...value, isIndirect: true })))
  return { ...NO_ORIGINS, values }
}

/** The reader in this step that may have parsed the text of a column: `mesh.csv()`, or that of a query's timestamps. */
function readerOf(step: Lineage, column: string): FileColumn['reader'] | undefined {
  if (inferenceOf(step)?.declared.includes(column) === false) return 'rdd'
  for (const { source, columns } of step.op === 'fragment' ? step.fragment.inputs : []) {
    if (source.kind !== 'files' || source.scan.format === 'parquet') continue
    if (columns.some(({ name, type }) => name === column && isAnyTimestamp(parseSqlType(type))))
      return source.scan.format
  }
  return undefined
}

/** Whether it is the reader itself, and its rows are not kept. */
export function canReadAsText(lineage: Lineage): boolean {
  const { level, checkpoint } = lineage.marks
  return inferenceOf(lineage) !== undefined && level === undefined && checkpoint === undefined
}

/** @param texts Values of its origins that are not fixed. */
export function datasetWithText(dataset: Dataset, texts: readonly FileValue[]): Dataset {
  const names = texts.map(({ column }) => column.name)
  return { ...dataset, lineage: inferenceOf(dataset.lineage)!.withText(names, dataset.lineage.marks.files) }
}

function inferenceOf(lineage: Lineage): (Lineage & { op: 'files' })['inference'] {
  return lineage.op === 'files' ? lineage.inference : undefined
}
