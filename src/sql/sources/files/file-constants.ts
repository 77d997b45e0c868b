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
  isImplicit?: boolean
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
 * @param stored The files' own columns.
 */
export async function fileConstants(
  { files, options, database }: InspectionContext,
  filled: ReadonlySet<number>,
  stored: readonly TypedColumn[],
): Promise<FileConstant[]> {
  const constants: FileConstant[] = []
  if (options.filename !== undefined)
    constants.push({ name: options.filename, type: VARCHAR, values: files.map(({ path }) => path) })
  const folders = files.map(({ path }) => folderColumns(path, true))
  if (options.hasFolders === false) return constants
  const layouts = folders.filter((_, at) => filled.has(at) || filled.size === 0)
  const spellings = Map.groupBy(new Set(layouts.flatMap(each => Object.keys(each))), folded)
  const all = Array.from(spellings.values(), ([name]) => name!).sort()
  const isUniform = layouts.every(each => Object.keys(each).length === all.length)
  // A folder that only some files have must not replace a column that the others store.
  const taken = new Set([...stored, ...constants].map(({ name }) => folded(name)))
  const names = all.filter(name => isUniform || !taken.has(folded(name)))
  for (const name of names) {
    const values = folders.map(
      each =>
        spellings
          .get(folded(name))!
          .map(spelling => each[spelling])
          .find(value => value !== undefined) ?? null,
    )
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
    const isImplicit =
      options.hasFolders === undefined && (named ?? declared) === undefined && !taken.has(folded(name))
    constants.push({ name, type: type ?? VARCHAR, values: texts, warning, isImplicit })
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
