import { hasCode, ShoalError } from '../../base/errors.ts'
import { isJsNumber } from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import { dataTypeOf, fieldNamed, holdsText, zonedField, type Field } from '../delta/log/schema.ts'
import type { StoredColumns } from '../../rdd/plan/destination.ts'
import { storedValue } from '../delta/write/table-layout.ts'
import { alterStatement, type NewType } from '../delta/write/type-paths.ts'
import { folded, identifier, noRows } from '../duckdb/sql-text.ts'
import { editedAgain, withoutLine, type EditedText } from '../parser/text/source-text.ts'
import { opensTable } from '../parser/table-names.ts'
import { isWord, tokensOf, type Token } from '../parser/text/tokens.ts'
import type { TableColumn } from '../sources/table-source.ts'
import type { DatasetShape, Session } from './session.ts'

/** Gives the RDDs that a statement reads the types of the table that it writes. */

interface TargetColumns {
  path: string
  /** The columns that the statement may write. */
  fields: readonly Field[]
  /** Those that it stores unchanged, of all rows of the only table that it reads. */
  match: StoredColumns
  mergesSchema: boolean
  /** The conditions of a MERGE, as SQL. */
  conditions?: readonly string[]
  /** The columns for which the statement has `mesh.csv()` read as text, so that they need no conversion. */
  readAsText?: () => Promise<readonly Field[]>
}

type Choice = (column: TableColumn, field: Field, shape: DatasetShape) => boolean

/**
 * The write converts the values that get stored, so fields can keep their types for expressions such as `round(s.n)`.
 * This tries up to three versions of the query, until one binds:
 * 1. with only the fields converted that are always null, are nested values in JSON, or are keys for a text column;
 * 2. as it was written;
 * 3. with all fields converted that are text or go to a text column, as `coalesce(s.zip, t.zip)` needs.
 * @param bind Must change nothing if it throws SQL_INVALID. `isGuessed`: an empty RDD was given the table's columns.
 */
export async function withTargetTypes<T>(
  session: Session,
  query: EditedText,
  target: TargetColumns,
  bind: (query: EditedText, isGuessed: boolean) => Promise<T>,
): Promise<T> {
  const { conditions = [] } = target
  const shapes = await datasetsIn(session, query.sql, target)
  const isGuessed = shapes.values().some(({ isUnknown }) => isUnknown)
  const readsCsv = shapes.values().some(({ isCsvReader }) => isCsvReader)
  const asText = readsCsv ? await target.readAsText?.() : undefined
  const comparisons = comparisonsIn(conditions)
  const lacksOwnType: Choice = ({ name, type }, field, { onlyNull, asJson, isCsvReader }) =>
    onlyNull.includes(name) ||
    (asJson.includes(name) && typeof field.type !== 'string') ||
    (isJsNumber(type) &&
      holdsText(field.type) &&
      !(isCsvReader && asText?.includes(field)) &&
      comparisons.get(folded(name)) === 'equality')
  // As text, 9 would be greater than 10.
  const isText: Choice = ({ name, type }, field) =>
    type.kind === 'text' ||
    type.kind === 'json' ||
    (holdsText(field.type) && comparisons.get(folded(name)) !== 'order')
  const ctesFor = (choice: Choice): string =>
    [...shapes].flatMap(([name, shape]) => converted(name, shape, target, choice)).join(', ')
  const errors: ShoalError[] = []
  for (const ctes of new Set([ctesFor(lacksOwnType), '', ctesFor(isText)])) {
    try {
      return await bind(ctes === '' ? query : shadowed(query, ctes), isGuessed)
    } catch (error) {
      if (!hasCode(error, 'SQL_INVALID')) throw error
      errors.push(error)
    }
  }
  const first = errors[0]!
  const plain = errors[1]
  if (!isGuessed || plain === undefined) throw first
  // The error without conversions says how to declare the columns of an empty RDD.
  const message = `${withoutLine(plain)}. The columns of the target do not suffice: ${first.message}`
  throw new ShoalError(first.code, first.details, message)
}

/** How conditions compare each folded name: by `order` if one of its terms has `<`, `>` or BETWEEN. */
function comparisonsIn(conditions: readonly string[]): Map<string, 'equality' | 'order'> {
  const terms: Token[][] = [[]]
  for (const token of tokensOf(conditions.join(' AND '))) {
    if (isWord(token, 'and', 'or')) terms.push([])
    else if (token.kind !== 'text') terms.at(-1)!.push(token)
  }
  const comparisons = new Map<string, 'equality' | 'order'>()
  for (const term of terms) {
    const signs = term.map(({ kind, value }) => (kind === 'sign' ? value : ' ')).join('')
    const isOrder = /<(?!>)|(?<![<>-])>/.test(signs) || term.some(token => isWord(token, 'between'))
    for (const name of term.map(({ value }) => folded(value)))
      if (isOrder || !comparisons.has(name)) comparisons.set(name, isOrder ? 'order' : 'equality')
  }
  return comparisons
}

async function datasetsIn(
  session: Session,
  sql: string,
  { path, match, mergesSchema }: TargetColumns,
): Promise<Map<string, DatasetShape>> {
  const names = tokensOf(sql).filter((_, index, tokens) => opensTable(tokens[index - 1]))
  const shapes = new Map<string, DatasetShape>()
  for (const name of new Set(names.map(({ value }) => folded(value)))) {
    const shape = await session.datasetShape(name, { path, match, mergesSchema })
    if (shape !== undefined) shapes.set(name, shape)
  }
  return shapes
}

/** A CTE with the name of the dataset, if it needs one. */
function converted(
  name: string,
  shape: DatasetShape,
  { path, fields }: TargetColumns,
  isChosen: Choice,
): string[] {
  const table = identifier(name)
  if (shape.isUnknown) {
    const columns = fields.map(field => ({ name: field.name, type: dataTypeOf(unconstrained(field).type) }))
    const declared = shape.columns.filter(column => fieldNamed(fields, column.name) === undefined)
    return [`${table} AS (${noRows([...columns, ...declared])})`]
  }
  const adviseWider = (wider: NewType): string => `: widen the column with ${alterStatement(path, wider)}`
  const items = shape.columns.flatMap(column => {
    const field = fieldNamed(fields, column.name)
    if (
      field === undefined ||
      isSameType(dataTypeOf(field.type), column.type) ||
      !isChosen(column, field, shape)
    )
      return []
    const value = identifier(column.name)
    return `${storedValue(value, column, unconstrained(field), false, { adviseWider })} AS ${value}`
  })
  return items.length === 0 ? [] : [`${table} AS (SELECT * REPLACE (${items.join(', ')}) FROM ${table})`]
}

/** Only the values that get stored have to satisfy NOT NULL and declared lengths. Instants stay so in every zone. */
function unconstrained(field: Field): Field {
  return { name: field.name, type: zonedField(field).type, nullable: true, metadata: {} }
}

function shadowed(query: EditedText, ctes: string): EditedText {
  const end = query.sql.length
  return editedAgain(query, [
    { start: 0, end: 0, text: `WITH ${ctes} FROM (` },
    { start: end, end, text: ')' },
  ])
}
