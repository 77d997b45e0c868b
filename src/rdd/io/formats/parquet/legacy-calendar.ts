import type { FileMetaData, RowGroup, SchemaElement } from 'hyparquet'
import { GREGORIAN_MS, legacyTypes } from './footer/legacy-types.ts'
import { leafBatches, type PagedFile } from './pages/leaf-batches.ts'
import { ParquetValueError } from './parquet-values.ts'
import { physicalChunksOf } from './rewrite/physical-chunks.ts'

const DAY_MS = 86_400_000
/** The last four bytes of an INT96 are its Julian day number. */
const INT96 = { dayAt: 8, epochDay: 2_440_588 } as const

/**
 * Refuses values that Spark's legacy calendar has shifted. Only chunks whose statistics allow for one are read, which
 * includes all of INT96.
 * @param isRead Whether the job reads a top-level column.
 * @throws ParquetValueError
 */
export async function checkCalendar(
  file: PagedFile,
  metadata: FileMetaData,
  groups: readonly RowGroup[],
  isRead: (column: string) => boolean,
): Promise<void> {
  const types: string[] = legacyTypes(
    new Map(metadata.key_value_metadata?.map(({ key, value }) => [key, value])),
  )
  if (types.length === 0) return
  for (const group of groups)
    for (const chunk of await physicalChunksOf(metadata, group)) {
      const { type, path_in_schema: path, statistics } = chunk.meta
      const toMs = millisecondsOf(chunk.leaf.schemaPath.at(-1)!.element)
      if (toMs === undefined || !types.includes(type) || !isRead(path[0]!)) continue
      const min = type === 'INT96' ? undefined : statistics?.min_value
      if (min instanceof Date && min.getTime() >= GREGORIAN_MS) continue
      for await (const { leaves } of leafBatches(file, [chunk], Number(group.num_rows)))
        for (const value of leaves[0]!.values) if (toMs(value) < GREGORIAN_MS) throw refusal(path[0]!)
    }
}

/** Converts the stored values of dates and timestamps. Nanoseconds in 64 bits do not reach back that far. */
function millisecondsOf(element: SchemaElement): ((stored: unknown) => number) | undefined {
  const { type, converted_type: converted, logical_type: logical } = element
  if (type === 'INT96')
    return stored => (stored instanceof Uint8Array ? (dayOf(stored) - INT96.epochDay) * DAY_MS : NaN)
  if (converted === 'DATE' || logical?.type === 'DATE') return stored => Number(stored) * DAY_MS
  const unit = logical?.type === 'TIMESTAMP' ? `TIMESTAMP_${logical.unit}` : converted
  if (unit === 'TIMESTAMP_MILLIS') return Number
  return unit === 'TIMESTAMP_MICROS' ? stored => Number(stored) / 1000 : undefined
}

function dayOf(int96: Uint8Array): number {
  return int96.subarray(INT96.dayAt).reduceRight((day, byte) => (day << 8) | byte, 0)
}

function refusal(column: string): ParquetValueError {
  return new ParquetValueError(
    `column "${column}" has dates before 1582-10-15 in Spark's legacy calendar, which would be read as other days: ` +
      'leave the column out, or write the data again with Spark 3.2 or later, with ' +
      'spark.sql.parquet.datetimeRebaseModeInWrite and int96RebaseModeInWrite set to CORRECTED',
  )
}
