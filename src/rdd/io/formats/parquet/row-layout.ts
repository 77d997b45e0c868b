import type { DecodedArray, FileMetaData, RowGroup, SchemaTree } from 'hyparquet'
import { badContent } from '../../../../base/content/bad-content.ts'
import { rowSelection } from '../../../../rows/selection.ts'
import type { FieldStatistics } from '../../../plan/inputs/may-match.ts'
import type { FileInput } from '../file-input.ts'
import { addedFolders, type PathOptions } from '../folder-columns.ts'
import { readDeletedRows } from './delta/deleted-rows.ts'
import type { GroupReading } from './group-columns.ts'
import { groupStatistics } from './group-statistics.ts'
import type { ParquetInput } from './parquet-input.ts'
import type { ParquetOptions } from './parquet-options.ts'
import { storedNames } from './stored-names.ts'
import { fileRows, selectedColumns, type TableRows } from './delta/table-rows.ts'
import { unreadFields } from './unread-fields.ts'

/** A file whose footer has been read. */
export interface OpenedFile {
  input: FileInput
  file: ParquetInput
  metadata: FileMetaData
  root: SchemaTree
}

/** Which stored columns a job reads, and how they become the fields of its rows. */
export interface RowLayout extends Pick<GroupReading, 'columns' | 'unread'> {
  /** What is known about a field of the rows without reading them. */
  statisticsOf(group: RowGroup, field: string): FieldStatistics | undefined
  /** The fields of `count` rows. It may change `stored`. @throws ParquetValueError */
  fit(stored: Map<string, DecodedArray>, count: number): Map<string, DecodedArray>
  /** The mask of a row group's deleted rows. */
  deletedIn?(group: RowGroup): Buffer | undefined
}

/** The rows of a plain file have its own columns, and those of its folders. @throws BAD_CONTENT for a missing column */
export function plainLayout(
  { input, metadata, root }: OpenedFile,
  options: ParquetOptions & PathOptions,
): RowLayout {
  const selection = rowSelection(input.pruning)
  const isUsed = (name: string): boolean => selection?.fields.includes(name) ?? true
  const names = root.children.map(({ element }) => element.name)
  const isWanted = (name: string): boolean =>
    options.isImplicit !== true || options.columns?.includes(name) !== false
  const added = Object.entries(addedFolders(input.path, options, names)).filter(([name]) => isWanted(name))
  const ofFolders = Object.fromEntries(added)
  const constants = added.filter(([name]) => isUsed(name))
  const wanted = options.columns?.filter(name => !Object.hasOwn(ofFolders, name))
  const missing = wanted?.find(name => !names.includes(name))
  if (missing !== undefined && metadata.num_rows > 0n)
    throw badContent(
      input.path,
      `it has no column "${missing}"; without { columns }, each row has the columns of its file`,
    )
  return {
    columns: selection ? (wanted ?? names).filter(isUsed) : wanted,
    unread: selection?.nested && unreadFields(root, selection, undefined),
    statisticsOf(group, field) {
      if (Object.hasOwn(ofFolders, field)) return { values: [ofFolders[field]] }
      const column = wanted?.includes(field) === false ? undefined : root.children[names.indexOf(field)]
      if (column !== undefined) return groupStatistics(group, column.element, options)
      return field in Object.prototype ? undefined : { values: [undefined] }
    },
    fit(stored, count) {
      for (const [name, value] of constants) stored.set(name, Array(count).fill(value))
      return stored
    },
  }
}

/** The rows of a Delta table's file have the table's columns, and some may be deleted. */
export async function tableLayout(
  { input, file, metadata, root }: OpenedFile,
  options: ParquetOptions,
  table: TableRows,
): Promise<RowLayout> {
  const { path } = input
  const selection = rowSelection(input.pruning)
  const names = root.children.map(({ element }) => element.name)
  const storedName = storedNames(path, metadata.schema, table.mapping)
  const used = { ...table, columns: selectedColumns(table.columns, selection) }
  const { columns, unconverted, fit } = await file.decode(async () =>
    fileRows(used, { path, names, storedName }, options),
  )
  const vector = table.vectors?.[path]
  const deletedRows = vector && (await readDeletedRows(path, vector, input))
  return {
    columns,
    unread: selection?.nested && unreadFields(root, selection, storedName),
    statisticsOf(group, field) {
      const name = unconverted.get(field)
      const column = root.children.find(({ element }) => element.name === name)
      return column && groupStatistics(group, column.element, options)
    },
    fit,
    deletedIn: group => deletedRows?.(rowsBefore(group, metadata.row_groups), Number(group.num_rows)),
  }
}

function rowsBefore(group: RowGroup, all: readonly RowGroup[]): number {
  return all.slice(0, all.indexOf(group)).reduce((sum, { num_rows: rows }) => sum + Number(rows), 0)
}
