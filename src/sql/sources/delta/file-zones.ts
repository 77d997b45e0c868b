import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { Add } from '../../delta/log/actions.ts'
import { dataTypeOf, fieldNamed, type Field } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { dataFilesOf, partitionFields, type DataFile } from '../../delta/read/data-files.ts'
import { rowCountOf, statisticsOf } from '../../delta/read/statistics.ts'
import { DAY_MS } from '../../duckdb/values/instants.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { hasIntegerBounds, type InputSplit } from '../../planner/steps/relation.ts'
import type { Zone, ZoneMap } from '../../planner/skipping/zone.ts'

type FileZone = Zone & { dataFile: DataFile }

/** The files of a Delta table as its log describes them, so that they can be skipped without being opened. */
export function fileZones(snapshot: Snapshot): ZoneMap<FileZone> {
  const { fields } = snapshot
  const partitions = partitionFields(snapshot)
  const lookups = new Map<string, ReturnType<typeof statisticsOf>>()
  const zones = dataFilesOf(snapshot).map((dataFile, file): FileZone => {
    const { add, values } = dataFile
    return {
      dataFile,
      file,
      rows: add.onlyRows === undefined ? (rowCountOf(add) ?? 0) : 0,
      deletedRows: add.deletionVector?.cardinality ?? 0,
      values,
      statistics: ({ name }) =>
        lookups.getOrInsertComputed(name, () => statisticsOf(fieldNamed(fields, name)!))(add),
    }
  })
  return {
    zones,
    stored: fields.filter(field => !partitions.includes(field)).map(columnOf),
    partitions: partitions.map(columnOf),
    savesLookups: true,
  }
}

/**
 * Gives the bounds of a file whose footer is not read, so that a table of any size can be joined by ranges. They are
 * looked up on demand, because few columns are keys.
 */
export function loggedBounds(stored: readonly Field[]): (add: Add) => NonNullable<InputSplit['bounds']> {
  const bounded = stored.filter(({ type }) => hasIntegerBounds(dataTypeOf(type)))
  const byName = new Map(bounded.map(field => [folded(field.name), field]))
  return add => ({
    get(name) {
      const field = byName.get(name)
      if (field === undefined) return undefined
      const { min, max, hasNoNulls } = statisticsOf(field)(add)
      if (!hasNoNulls || typeof min !== 'number' || typeof max !== 'number') return undefined
      const unit = dataTypeOf(field.type).kind === 'date' ? DAY_MS : 1
      // Larger integers have lost digits in the log.
      if (!Number.isSafeInteger(min / unit) || !Number.isSafeInteger(max / unit)) return undefined
      return { min: BigInt(min / unit), max: BigInt(max / unit) }
    },
  })
}

function columnOf({ name, type }: Field): TypedColumn {
  return { name, type: dataTypeOf(type) }
}
