import { getOrInsert } from '../../../base/maps.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { dataTypeOf, fieldNamed, type Field } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { dataFilesOf, partitionFields, type DataFile } from '../../delta/read/data-files.ts'
import { rowCountOf, statisticsOf } from '../../delta/read/statistics.ts'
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
        getOrInsert(lookups, name, () => statisticsOf(fieldNamed(fields, name)!))(add),
    }
  })
  return {
    zones,
    stored: fields.filter(field => !partitions.includes(field)).map(columnOf),
    partitions: partitions.map(columnOf),
    savesLookups: true,
  }
}

function columnOf({ name, type }: Field): TypedColumn {
  return { name, type: dataTypeOf(type) }
}
