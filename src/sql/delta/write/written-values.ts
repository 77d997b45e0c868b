import type { AbortOptions } from '../../../base/time/deadline.ts'
import { requesterInput } from '../../../rdd/io/formats/file-input.ts'
import { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import type { Add } from '../log/actions.ts'
import type { Field } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { locateFiles } from '../read/data-files.ts'
import { statisticsOf } from '../read/statistics.ts'

/** Whether some of the files that a transaction has written hold anything but NULL in a scalar column. */
export async function hasWrittenValue(
  written: Snapshot,
  adds: readonly Add[],
  field: Field,
  { files, signal }: AbortOptions & { files: FileResolver },
): Promise<boolean> {
  const name = field.physicalName ?? field.name
  for (const add of adds) {
    const { min, hasOnlyNulls } = statisticsOf(field)(add)
    if (hasOnlyNulls || add.partitionValues[name] === null) continue
    if (min !== undefined || Object.hasOwn(add.partitionValues, name)) return true
    // The log has statistics of only the first 32 columns.
    const [file] = await locateFiles(files, written, [{ path: decodeURIComponent(add.path), add }], {
      signal,
      isLatest: true,
    })
    const footer = await ParquetFooter.read(requesterInput(file!, files, { signal }))
    const chunks = footer.scalarStatistics().flatMap(group => group.get(name) ?? [])
    if (chunks.some(({ nulls, values }) => nulls !== values)) return true
  }
  return false
}
