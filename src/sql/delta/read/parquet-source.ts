import { badContent } from '../../../base/content/bad-content.ts'
import { orUndefined } from '../../../base/fallbacks.ts'
import { escapeGlob } from '../../../base/paths/glob.ts'
import type { TypeSource } from '../../../rdd/dataset/dataset.ts'
import type { DatasetEnvironment } from '../../../rdd/dataset/environment.ts'
import { typesOfFiles } from '../../../rdd/dataset/columns/row-types.ts'
import { sketch } from '../../../rdd/dataset/run.ts'
import { folderColumns } from '../../../rdd/io/formats/folder-columns.ts'
import type { ParquetOptions } from '../../../rdd/io/formats/parquet/parquet-options.ts'
import {
  partitionValue,
  type TableColumn,
  type TableRows,
  type ValueShape,
} from '../../../rdd/io/formats/parquet/delta/table-rows.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import { builtin, type Lineage } from '../../../rdd/lineage/lineage.ts'
import { parquet, type Paths } from '../../../rdd/lineage/sources.ts'
import { tableAmong, tableFilesReason } from '../../../rdd/plan/tables/table-inputs.ts'
import { containsKind, type TypedColumn } from '../../../rows/types/data-type.ts'
import { rowTypeOf, valueTypeOf } from '../../duckdb/sql-types.ts'
import { columnOfField, fieldNamed, type DeltaType, type Field } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { dataFilesOf, isWidened, locateFiles, partitionFields } from './data-files.ts'
import { tableOrFiles } from './delta-path.ts'
import { fieldStatistics } from './statistics.ts'

/** `mesh.parquet()`: Parquet files, or the rows of a Delta table. */
export function parquetSource(
  path: Paths,
  { version, ignoreTableLog = false, ...given }: ParquetOptions,
  environment: DatasetEnvironment,
): { lineage: Lineage; types: TypeSource } {
  const { files: resolver } = environment
  if (version !== undefined && !(Number.isSafeInteger(version) && version >= 0))
    throw invalid(`parquet(): version is a whole number from 0 on, not ${version}`)
  if (typeof ignoreTableLog !== 'boolean') throw invalid('parquet(): ignoreTableLog is true or false')
  if (ignoreTableLog && version !== undefined)
    throw invalid(`parquet(): only a table's log has versions, so version excludes ignoreTableLog`)
  const options = { ...given, keepsRemainders: given.dates === undefined }
  const source = parquet(path, options)
  let fields: readonly Field[] | undefined
  const lineage: Lineage = {
    ...source,
    async find(resolve, abort) {
      if (ignoreTableLog) return { files: await resolve() }
      const choice = { ...abort, version, invalid: (reason: string) => invalid(`parquet(): ${reason}`) }
      const found = await tableOrFiles(resolver, source.paths, choice, resolve)
      if (Array.isArray(found)) {
        const table = await tableAmong(found, source.paths, resolver, abort)
        if (table === undefined) return { files: found }
        const reading = `To read its current rows, name its directory alone: parquet(${JSON.stringify(escapeGlob(table.root))})`
        throw choice.invalid(tableFilesReason(table, reading, '{ ignoreTableLog: true }'))
      }
      const columns = columnsOf(found, options.columns)
      fields = found.fields
      const live = dataFilesOf(found)
      const isLatest = version === undefined
      const files = await locateFiles(resolver, found, live, { ...abort, isLatest })
      const partitions = columns.some(({ partition }) => partition !== undefined)
        ? Object.fromEntries(files.map((file, index) => [file.path, live[index]!.values]))
        : {}
      const vectors = Object.fromEntries(
        files.flatMap(file => (file.deletionVector ? [[file.path, file.deletionVector]] : [])),
      )
      const rows: TableRows = { columns, partitions, vectors, isWidened: isWidened(found) }
      if (found.mapping !== undefined) rows.mapping = found.mapping
      return {
        files,
        statistics(file, field) {
          const { add, values } = live[file]!
          const column = columns.find(({ name }) => name === field)
          if (column?.partition === undefined)
            return column && fieldStatistics(fieldNamed(found.fields, field)!, add, options)
          const text = values[column.partition]!
          // The task reports a value that the options cannot represent.
          return orUndefined(() => ({ values: [partitionValue(column, text, options)()] }))
        },
        read: builtin('readParquet', [], [options, rows]),
        table: { path: found.path, id: found.metadata.id, version: found.version, isLatest },
      }
    },
  }
  const types: TypeSource = async ({ signal, asValues = false }) => {
    await sketch({ lineage, environment }, { signal })
    const all =
      fields === undefined
        ? await typesOfFiles(lineage.marks.files ?? [], resolver, { signal })
        : fields.map(columnOfField).map(({ name, type }) => ({ name, type: rowTypeOf(type) }))
    // The value in a folder's name replaces that of a file.
    const [first] = options.folderColumns === true && fields === undefined ? (lineage.marks.files ?? []) : []
    const folders = folderColumns(first?.path ?? '')
    const isRead = ({ name, type }: TypedColumn): boolean =>
      !Object.hasOwn(folders, name) &&
      options.columns?.includes(name) !== false &&
      !(options.binary === 'string' && containsKind(type, 'blob'))
    return all
      .filter(isRead)
      .map(({ name, type }) => ({ name, type: valueTypeOf(type, asValues ? options : {}) }))
  }
  return { lineage, types }
}

function columnsOf(snapshot: Snapshot, wanted: readonly string[] | undefined): TableColumn[] {
  const { path, fields } = snapshot
  const missing = wanted?.find(name => !fields.some(field => field.name === name))
  if (missing !== undefined)
    throw badContent(
      path,
      `it has no column "${missing}"; there are ${fields.map(({ name }) => name).join(', ')}`,
    )
  const partitions = partitionFields(snapshot)
  return fields
    .filter(({ name }) => wanted?.includes(name) !== false)
    .map(field => ({
      name: field.name,
      shape: shapeOf(field.type),
      ...(partitions.includes(field) && { partition: partitions.indexOf(field) }),
    }))
}

function shapeOf(type: DeltaType): ValueShape {
  if (typeof type === 'string') return type
  if (type.type === 'array') return { items: shapeOf(type.elementType) }
  if (type.type === 'map') return { values: shapeOf(type.valueType) }
  return { fields: type.fields.map(field => ({ name: field.name, shape: shapeOf(field.type) })) }
}
