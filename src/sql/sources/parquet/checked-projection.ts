import type { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import type { Scan } from '../../../rdd/plan/fragment.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { Unstaged } from '../files/joined-files.ts'
import { projectionOf, type Projection } from './projection.ts'

/** The projection of a range that DuckDB may read. @throws BAD_CONTENT for dates that it would misread */
export async function checkedProjection(
  original: Unstaged,
  footer: ParquetFooter,
  scan: Scan,
  wanted: readonly TypedColumn[],
): Promise<Projection> {
  const projection = projectionOf(original.file, footer, scan, wanted)
  if (footer.hasLegacyCalendar) {
    const { checkLegacyDates } = await import('./legacy-dates.ts')
    await checkLegacyDates(original, projection)
  }
  return projection
}
