import { badContent } from '../../../base/content/bad-content.ts'
import { hasCode } from '../../../base/errors.ts'
import type { DataType, TypedColumn } from '../../../rows/types/data-type.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, literal } from '../../duckdb/sql-text.ts'
import { constantNames } from '../files/file-constants.ts'
import type { InspectionContext } from '../files/file-inspection.ts'
import type { ReaderOptions } from '../files/reader-options.ts'
import type { Sample } from '../files/text-sample.ts'
import { sniffDialect, type Dialect } from './csv-dialect.ts'
import type { FileStructure } from './file-structure.ts'

/** Sniffs a file as if no type were declared, and then applies the types. */
export async function declaredDialect(
  path: string,
  structure: FileStructure,
  sample: Sample,
  context: InspectionContext,
): Promise<Dialect> {
  const { options } = context
  const sniffAs = (columns: readonly TypedColumn[]): Promise<Dialect> => {
    const asText = `{${columns.map(({ name }) => `${literal(name)}: 'VARCHAR'`).join(', ')}}`
    const passed = new Map(options.passed).set('columns', asText)
    return sniffDialect(path, structure, sample, { ...context, options: { ...options, passed } })
  }
  const sniff = async (): Promise<Dialect> => {
    const { declared, hasHeader } = options
    if (declared?.option !== 'schema' || hasHeader !== false)
      return await sniffDialect(path, structure, sample, context)
    // The schema names the columns. A file may or may not repeat those that its path gives.
    const constants = constantNames(path, options)
    const stored = declared.columns.filter(({ name }) => !constants.has(folded(name)))
    const all = declared.columns.filter(({ name }) => name !== options.filename)
    return await sniffAs(all).catch((error: unknown) => {
      if (!hasCode(error, 'BAD_CONTENT') || stored.length === all.length) throw error
      return sniffAs(stored)
    })
  }
  const dialect = await sniff()
  const types = declaredIn(dialect.columns, options)
  return {
    ...dialect,
    columns: dialect.columns.map(({ name, type }) => ({ name, type: types.get(name) ?? type })),
  }
}

/** The declared types of a file's columns, by their names in the file. */
export function declaredIn(
  columns: readonly TypedColumn[],
  { declared, passed, isAllText }: ReaderOptions,
): Map<string, DataType> {
  const byKey = new Map(declared?.columns.map(({ name, type }) => [folded(name), type]))
  // The sniffer has applied these two options.
  const areAllDeclared = isAllText || passed.has('columns')
  const types = new Map<string, DataType>()
  for (const [position, column] of columns.entries()) {
    const type = byKey.get(declared?.isByPosition ? String(position) : folded(column.name))
    if (type !== undefined || areAllDeclared) types.set(column.name, type ?? column.type)
  }
  return types
}

/** Such a file, as an error page or one without its header, would give rows of only NULL. */
function refuseUnrelated(
  { path, columns, warnings }: Dialect & { path: string },
  options: ReaderOptions,
): void {
  const { declared, syntax } = options
  if (declared?.option !== 'schema' || declaredIn(columns, options).size > 0) return
  const constants = constantNames(path, options)
  const wanted = declared.columns.find(({ name }) => !constants.has(folded(name)))
  if (wanted === undefined) return
  const names = columns.map(({ name }) => `"${name}"`).join(', ')
  const problem = `schema has the column "${wanted.name}", but the file has ${names}, and none of the schema's columns`
  const remedy =
    `if it lacks a header, add one, or read it with ${syntax.options({ header: false })}; ` +
    `types in place of schema, with ${syntax.options({ unionByName: true })}, gives NULL for columns that only other files have`
  throw badContent(path, [problem, ...warnings, remedy].join('; '))
}

/** @throws BAD_CONTENT for a file with no column of the schema, SQL_INVALID for a declared column that no file has */
export function checkDeclaredNames(
  dialects: readonly (Dialect & { path: string })[],
  options: ReaderOptions,
): void {
  const { declared } = options
  if (declared === undefined) return
  for (const dialect of dialects) refuseUnrelated(dialect, options)
  const { path, columns, warnings } = dialects[0]!
  const known = constantNames(path, options)
  for (const dialect of dialects)
    for (const [position, { name }] of dialect.columns.entries())
      known.add(declared.isByPosition ? String(position) : folded(name))
  const unknown = declared.columns.find(({ name }) => !known.has(folded(name)))
  if (unknown === undefined) return
  const claim = declared.isByPosition ? `${declared.columns.length} columns` : `the column "${unknown.name}"`
  const names = columns.map(({ name }) => `"${name}"`).join(', ')
  // A doubt about the header is the likely cause.
  throw sqlInvalid(
    [`reading ${path}: ${declared.option} has ${claim}, but the file has ${names}`, ...warnings].join('; '),
  )
}
