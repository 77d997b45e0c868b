import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'
import { folderColumns } from '../../../rdd/io/formats/folder-columns.ts'
import type { Column } from '../../../rdd/plan/fragment.ts'
import type { InspectionContext } from './file-inspection.ts'

export interface FileConstant extends Column {
  /** One value per file. */
  values: (string | null)[]
}

/** A Hive partition column gets the first type that fits all values. Numbers with leading zeros stay text. */
const FOLDER_TYPES = [
  ['BIGINT', /^(?:0|-?[1-9]\d{0,17})$/],
  ['DATE', /^\d{4}-\d\d-\d\d$/],
  ['TIMESTAMP', /^\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(?:\.\d+)?$/],
] as const

/** The columns that come from the paths of files: `filename`, and those of folders such as `year=2025`. */
export async function fileConstants({
  files,
  options,
  database,
}: InspectionContext): Promise<FileConstant[]> {
  const constants: FileConstant[] = []
  if (options.filename !== undefined)
    constants.push({ name: options.filename, type: 'VARCHAR', values: files.map(({ path }) => path) })
  const folders = files.map(({ path }) => folderColumns(path, true))
  const names = Object.keys(folders[0]!).sort()
  const odd = folders.findIndex(each => Object.keys(each).sort().join('/') !== names.join('/'))
  if (odd >= 0 && options.hasFolders === true)
    throw sqlInvalid(
      `hive_partitioning: the folders of ${files[odd]!.path} name other columns than those of ${files[0]!.path}`,
    )
  if (odd >= 0 || options.hasFolders === false) return constants
  for (const name of names) {
    const values = folders.map(each => each[name] ?? null)
    const fitting = FOLDER_TYPES.find(
      ([, form]) => options.infersFolderTypes && values.every(value => value === null || form.test(value)),
    )
    const named = Object.hasOwn(options.folderTypes, name) ? options.folderTypes[name] : undefined
    // The type name is user input, so it is passed as a literal for DuckDB to parse.
    const [described] =
      named === undefined
        ? []
        : await database.describe(`SELECT from_json(NULL, ${literal(JSON.stringify(named))})`)
    constants.push({ name, type: described?.type ?? fitting?.[0] ?? 'VARCHAR', values })
  }
  return constants
}
