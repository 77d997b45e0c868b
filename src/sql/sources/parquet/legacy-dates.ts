import { parquetMetadata } from 'hyparquet'
import { checkCalendar } from '../../../rdd/io/formats/parquet/legacy-calendar.ts'
import { ParquetInput } from '../../../rdd/io/formats/parquet/parquet-input.ts'
import type { Unstaged } from '../files/joined-files.ts'
import type { Projection } from './projection.ts'
import { reserving } from './staged-batches.ts'

/** DuckDB ignores Spark's marker of its legacy calendar. @throws BAD_CONTENT */
export async function checkLegacyDates(original: Unstaged, projection: Projection): Promise<void> {
  const { host, file, range } = original
  const { footer, columns } = projection
  const read = footer.names().filter((_, at) => columns.has(at))
  await using input = new ParquetInput({ ...host.open(file), reserve: reserving(original, projection) })
  await input.decode(async () => {
    const tail = new Uint8Array(footer.tailFor(footer.groupsIn(range)))
    const metadata = parquetMetadata(tail.buffer, { geoparquet: false })
    await checkCalendar(input, metadata, metadata.row_groups, column => read.includes(column))
  })
}
