import { identifier, literal } from '../../duckdb/sql-text.ts'
import { duckTypeOf, fieldNamed, type DeltaType, type Field } from '../log/schema.ts'

/** A column, and the steps to a value in it. As in Spark, those into lists and maps are `element`, `key` and `value`. */
export type TypePath = readonly string[]

/** A new type for a column, or for a value that is nested in it. */
export interface NewType {
  path: TypePath
  type: DeltaType
}

export function hasPath(fields: Field[], path: TypePath): boolean {
  return withTypeAt({ type: 'struct', fields }, path, 'void') !== undefined
}

/** Replaces a part of a type. Undefined if it has no such part. */
export function withTypeAt(type: DeltaType, path: TypePath, replacement: DeltaType): DeltaType | undefined {
  const [step, ...rest] = path
  if (step === undefined) return replacement
  if (typeof type === 'string') return undefined
  if (type.type === 'struct') {
    const field = fieldNamed(type.fields, step)
    const inner = field && withTypeAt(field.type, rest, replacement)
    if (inner === undefined) return undefined
    return { ...type, fields: type.fields.map(each => (each === field ? { ...each, type: inner } : each)) }
  }
  const name = step.toLowerCase()
  if (type.type === 'array') {
    const elementType = name === 'element' ? withTypeAt(type.elementType, rest, replacement) : undefined
    return elementType === undefined ? undefined : { ...type, elementType }
  }
  if (name !== 'key' && name !== 'value') return undefined
  const part = name === 'key' ? 'keyType' : 'valueType'
  const inner = withTypeAt(type[part], rest, replacement)
  return inner === undefined ? undefined : { ...type, [part]: inner }
}

/** A column after those of the changes that concern it. Their paths must exist. */
export function withNewTypes(field: Field, changes: readonly NewType[]): Field {
  return changes
    .filter(({ path }) => path[0] === field.name)
    .reduce((each, { path, type }) => ({ ...each, type: withTypeAt(each.type, path.slice(1), type)! }), field)
}

/** The statement that makes a change, for messages. */
export function alterStatement(table: string, { path, type }: NewType): string {
  return `ALTER TABLE ${literal(table)} ALTER COLUMN ${path.map(identifier).join('.')} TYPE ${duckTypeOf(type)}`
}
