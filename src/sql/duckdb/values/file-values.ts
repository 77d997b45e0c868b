import { VARCHAR, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { folded } from '../sql-text.ts'
import type { Probe } from '../../../rdd/lineage/lineage.ts'
import type { TypedCheck } from '../typed-plan.ts'

/**
 * Each batch of CSV or JSON files gets its own inferred types, so `1.10` is text in one and a number in the next. A write
 * therefore asks its rows which values come from such files, and has those for the table's text columns read as text.
 */

/** A column of CSV or JSON files whose type was inferred. Such objects are compared by identity. */
export interface FileColumn extends TypedColumn {
  /** `rdd` stands for `mesh.csv()`. */
  reader: 'csv' | 'json' | 'rdd'
  /** The format of its dates unless that is ISO 8601, and the marks in its numbers unless they are SQL's. */
  notation?: Pick<TypedCheck, 'format' | 'marks'> | undefined
  /** The formats that the reader's options name. */
  givenFormats?: { date?: string; timestamp?: string } | undefined
}

/** A column of files, or a value nested in it. */
export interface FileValue {
  column: FileColumn
  /** As in a ValueCheck, with folded names. */
  path: readonly string[]
}

/** A value of files in a column of a table or query. */
export interface PassedValue extends FileValue {
  /** Its path in that column, if the query has put it into a list or struct. */
  nestedAt?: readonly string[]
  /** The program has made text of it, or a function may have replaced it. So the column need not be meant to keep its spelling. */
  isIndirect?: boolean
}

/** Where the columns of a table or query come from. */
export interface ColumnOrigins {
  /** For each column, the values of files that it passes on. Columns at the end that have none may be missing. */
  values: readonly (readonly PassedValue[])[]
  /** Whether a value has to keep its inferred type: a step cannot do without it, or its rows are computed already. */
  isFixed(value: FileValue, action: Pick<Probe, 'runsJobs' | 'options'>): Promise<boolean>
  /** Whether the query itself computes with it, and so has to cast it back if it is read as text. */
  isOperand?(value: FileValue): boolean
}

/** The origins of the rows that are written. */
export interface RowOrigins extends Pick<ColumnOrigins, 'values'> {
  isFixed(value: FileValue): Promise<boolean>
}

export const NO_ORIGINS: ColumnOrigins = { values: [], isFixed: async () => true }

/** The origins of a reader's own columns. @param columns Undefined where the type was not inferred. */
export function readerOrigins(columns: readonly (FileColumn | undefined)[]): ColumnOrigins {
  return {
    values: columns.map(column =>
      column === undefined || (column.type.kind === 'text' && !isMixedJson(column.type))
        ? []
        : [{ column, path: [] }],
    ),
    isFixed: async () => false,
  }
}

/** Whether it is text that stands for JSON values of several kinds. */
export function isMixedJson(type: DataType): boolean {
  return type.kind === 'text' && type.meaning === 'mixed-json'
}

/** The same origins, of which none can be read again. They retain no query. */
export function fixedOrigins({ values }: ColumnOrigins): ColumnOrigins {
  return { ...NO_ORIGINS, values }
}

/** Lists each value once. A query that combines a table with itself passes on all its values twice. */
export function distinctValues(values: readonly PassedValue[]): PassedValue[] {
  const placeOf = ({ path, nestedAt = [], isIndirect = false }: PassedValue): string =>
    JSON.stringify([path, nestedAt, isIndirect])
  return [...Map.groupBy(values, ({ column }) => column).values()].flatMap(ofColumn => [
    ...new Map(ofColumn.map(value => [placeOf(value), value])).values(),
  ])
}

/** Those of the values whose columns are among the origins. */
export function valuesFrom(origins: ColumnOrigins, values: readonly FileValue[]): FileValue[] {
  const columns = new Set(origins.values.flat().map(({ column }) => column))
  return values.filter(({ column }) => columns.has(column))
}

/** Whether `inner` is `outer`, or is nested in it. */
export function contains(outer: FileValue, inner: FileValue): boolean {
  return outer.column === inner.column && outer.path.every((step, at) => step === inner.path[at])
}

/** The checks that remain if these values of the same files are read as text. */
export function checksBeside(texts: readonly FileValue[], checks: readonly TypedCheck[]): TypedCheck[] {
  return checks.filter(check => {
    const path = check.path.map(folded)
    return !textsOf(check.column, texts).some(text => contains(text, { ...text, path }))
  })
}

/** A column as it is if these values of the same files are read as text. */
export function columnWithText(texts: readonly FileValue[], column: TypedColumn): TypedColumn {
  const paths = textsOf(column.name, texts).map(({ path }) => path)
  return paths.length === 0 ? column : { name: column.name, type: withTextAt(column.type, paths) }
}

function textsOf(name: string, texts: readonly FileValue[]): FileValue[] {
  return texts.filter(({ column }) => folded(column.name) === folded(name))
}

function withTextAt(type: DataType, paths: readonly FileValue['path'][]): DataType {
  if (paths.length === 0) return type
  if (paths.some(path => path.length === 0)) return VARCHAR
  const below = (inner: DataType, step: string): DataType =>
    withTextAt(
      inner,
      paths.filter(path => path[0] === step).map(path => path.slice(1)),
    )
  switch (type.kind) {
    case 'list':
      return { ...type, item: below(type.item, '[]') }
    case 'map':
      return { ...type, value: below(type.value, '{}') }
    case 'struct':
      return {
        ...type,
        fields: type.fields.map(field => ({ ...field, type: below(field.type, fieldStep(field.name)) })),
      }
    default:
      return type
  }
}

/** The step of a path that leads to the field of a struct. */
export function fieldStep(name: string): string {
  return `.${folded(name)}`
}
