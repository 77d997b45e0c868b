import {
  BIGINT,
  DATE,
  TIMESTAMP,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { castOperand, hasCastOperand } from '../../conversions/time-casts.ts'
import type { Database } from '../../duckdb/database.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, literalList } from '../../duckdb/sql-text.ts'
import { folderColumns } from '../../../rdd/io/formats/folder-columns.ts'
import type { InspectionContext } from './file-inspection.ts'
import { describedTypes } from './declared-types.ts'
import type { ReaderOptions } from './reader-options.ts'
import type { ReaderSyntax } from '../../duckdb/reader-syntax.ts'

export interface FileConstant extends TypedColumn {
  /** One value per file. */
  values: (string | null)[]
  warning?: string | undefined
}

/** A Hive partition column gets the first type that fits all values. Numbers with leading zeros stay text. */
const FOLDER_TYPES = [
  [BIGINT, /^(?:0|-?[1-9]\d{0,17})$/],
  [DATE, /^\d{4}-\d\d-\d\d$/],
  [TIMESTAMP, /^\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(?:\.\d+)?$/],
] as const
/** Captures the offset, which may be empty. */
const FOLDER_TIME = /^\d{4}-\d\d-\d\d \d\d:\d\d:[\d.]+([+-][\d:]+|)$/
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]\d+)?$/

/**
 * The columns that come from the paths of files: `filename`, and those of folders such as `year=2025`.
 * @param filled The indexes of the files with data. The others may lie in any folder.
 */
export async function fileConstants(
  { files, options, database }: InspectionContext,
  filled: ReadonlySet<number>,
): Promise<FileConstant[]> {
  const constants: FileConstant[] = []
  if (options.filename !== undefined)
    constants.push({ name: options.filename, type: VARCHAR, values: files.map(({ path }) => path) })
  const folders = files.map(({ path }) => folderColumns(path, true))
  const [first = 0] = filled
  const names = Object.keys(folders[first]!).sort()
  const odd = folders.findIndex(
    (each, at) =>
      (filled.has(at) || filled.size === 0) && Object.keys(each).sort().join('/') !== names.join('/'),
  )
  if (odd >= 0 && options.hasFolders === true)
    throw sqlInvalid(
      `hive_partitioning: the folders of ${files[odd]!.path} name other columns than those of ${files[first]!.path}`,
    )
  if (odd >= 0 || options.hasFolders === false) return constants
  for (const name of names) {
    const values = folders.map(each => each[name] ?? null)
    const fitting = FOLDER_TYPES.find(
      ([, form]) => options.infersFolderTypes && values.every(value => value === null || form.test(value)),
    )
    const named = Object.hasOwn(options.folderTypes, name) ? options.folderTypes[name] : undefined
    const [described] = named === undefined ? [] : await describedTypes([named], database)
    const declared = options.declared?.columns.find(column => folded(column.name) === folded(name))
    const type = described ?? declared?.type ?? fitting?.[0]
    const warning =
      type === undefined && options.infersFolderTypes
        ? (fractionWarning(name, values, files, options.syntax) ??
          mixedZoneWarning(name, values, files, options.syntax))
        : undefined
    const isDeclared = type !== undefined && type !== fitting?.[0]
    const texts = isDeclared ? await castOperands(values, type, database) : values
    constants.push({ name, type: type ?? VARCHAR, values: texts, warning })
  }
  return constants
}

/** Tasks and the planner cast the values of folders to the type of their column. */
async function castOperands(
  values: (string | null)[],
  to: DataType,
  database: Database,
): Promise<(string | null)[]> {
  if (!hasCastOperand(to)) return values
  const distinct = `unnest(${literalList([...new Set(values)])}::VARCHAR[]) AS texts(v)`
  const rows = await database.rows<[string | null, string | null]>(
    `SELECT v, ${castOperand('v', VARCHAR, to)} FROM ${distinct}`,
  )
  const operands = new Map(rows)
  return values.map(value => operands.get(value) ?? null)
}

/** Files whose folders name different columns get none of them. @param columns Those of the table. */
export function omittedFolderWarnings(
  { files, options }: InspectionContext,
  filled: ReadonlySet<number>,
  columns: readonly TypedColumn[],
): string[] {
  if (options.hasFolders === false || options.filename !== undefined) return []
  const known = new Set(columns.map(({ name }) => folded(name)))
  const names = new Set([...filled].flatMap(at => Object.keys(folderColumns(files[at]!.path))))
  const omitted = [...names].filter(name => !known.has(folded(name)))
  if (omitted.length === 0) return []
  return [
    `the partition columns "${omitted.join('", "')}" are left out, because the folders of the files name different columns: ` +
      `read each layout separately, or take the values from the path that ${options.syntax.options({ filename: 'path' })} adds`,
  ]
}

/** The folded names of the columns that the path of a file can give. */
export function constantNames(path: string, { filename, hasFolders }: ReaderOptions): Set<string> {
  const folders = hasFolders === false ? [] : Object.keys(folderColumns(path, true))
  return new Set([...folders, ...(filename === undefined ? [] : [filename])].map(folded))
}

/** Fractions stay text, because `1.10` may be a version. */
function fractionWarning(
  name: string,
  values: (string | null)[],
  files: InspectionContext['files'],
  syntax: ReaderSyntax,
): string | undefined {
  const at = values.findIndex(value => value !== null && /[.e]/.test(value))
  if (at < 0 || !values.every(value => value === null || NUMBER.test(value))) return undefined
  return (
    `${files[at]!.path}: column "${name}" has fractions in folder names, so it is read and compared as text, in which '9.5' > '19'; ` +
    `the reader's option ${syntax.options({ folderTypes: { [name]: 'DOUBLE' } })} reads numbers, and 'VARCHAR' keeps the text without this warning`
  )
}

/** RDDs and queries in UTC name the folder of an instant without a zone, and other queries with their offset. */
function mixedZoneWarning(
  name: string,
  values: (string | null)[],
  files: InspectionContext['files'],
  syntax: ReaderSyntax,
): string | undefined {
  const offsets = values.map(value => FOLDER_TIME.exec(value ?? '')?.[1])
  const at = offsets.findIndex(Boolean)
  if (at < 0 || !offsets.includes('')) return undefined
  return (
    `${files[at]!.path}: column "${name}" has times with and without an offset in folder names, so it is read and compared as text; ` +
    `in a query in UTC, the reader's option ${syntax.options({ folderTypes: { [name]: 'TIMESTAMPTZ' } })} reads instants`
  )
}
