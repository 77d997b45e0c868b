import { VARCHAR, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'

/** A scalar type, at any depth of a column. */
export interface Leaf {
  column: string
  /** As in a ValueCheck. */
  path: string[]
  type: DataType
}

export interface NestedColumns {
  leaves: Leaf[]
  /** The columns with another type for each leaf. */
  mapped: (replace: (leaf: Leaf) => DataType) => TypedColumn[]
}

/** @param columns As DESCRIBE gives them for JSON, so without fixed-size arrays. */
export function nestedColumns(columns: readonly TypedColumn[]): NestedColumns {
  const mapped: NestedColumns['mapped'] = replace =>
    columns.map(({ name, type }) => ({
      name,
      type: withLeaves(type, (leaf, path) => replace({ column: name, path, type: leaf })),
    }))
  const leaves: Leaf[] = []
  mapped(leaf => {
    leaves.push(leaf)
    return leaf.type
  })
  return { leaves, mapped }
}

/** A type with each type at the end of a path replaced. The keys of JSON objects are always text. */
function withLeaves(
  type: DataType,
  replace: (leaf: DataType, path: string[]) => DataType,
  path: string[] = [],
): DataType {
  const below = (inner: DataType, step: string): DataType => withLeaves(inner, replace, [...path, step])
  switch (type.kind) {
    case 'list':
      return { kind: 'list', item: below(type.item, '[]') }
    case 'map':
      return { kind: 'map', key: VARCHAR, value: below(type.value, '{}') }
    case 'struct':
      return {
        ...type,
        fields: type.fields.map(field => ({ ...field, type: below(field.type, `.${field.name}`) })),
      }
    default:
      return replace(type, path)
  }
}
