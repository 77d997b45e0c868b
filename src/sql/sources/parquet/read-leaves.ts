import type { StoredName } from '../../../rdd/io/formats/parquet/stored-names.ts'
import type { DataType } from '../../../rows/types/data-type.ts'
import type { SchemaNode } from '../../../rdd/io/formats/parquet/footer/schema-tree.ts'

/** The converted type of a list in parquet.thrift. */
const LIST = 3

/**
 * The leaves of a stored value that are needed to read it as `type`, whose structs may have fewer fields. Maps, and
 * lists in legacy layouts, need all: removing a leaf could change what their groups mean.
 * @param path Its names in the table's schema, from the column down.
 */
export function readLeaves(
  { element, children, leaves }: SchemaNode,
  type: DataType,
  path: readonly string[],
  storedName: StoredName,
): number[] {
  if (type.kind === 'list' && element.convertedType === LIST && children.length === 1) {
    const repeated = children[0]!
    if (repeated.element.name === 'list' && repeated.children.length === 1)
      return readLeaves(repeated.children[0]!, type.item, [...path, 'element'], storedName)
  }
  if (type.kind !== 'struct' || element.convertedType !== undefined || element.hasLogicalType) return leaves
  const names = children.map(child => child.element.name)
  // DuckDB renames fields that differ only in case.
  if (new Set(names.map(name => name.toLowerCase())).size < names.length) return leaves
  const read = type.fields.flatMap(field => {
    const below = [...path, field.name]
    const name = storedName(below, names)
    return name === undefined ? [] : readLeaves(children[names.indexOf(name)]!, field.type, below, storedName)
  })
  // A file from before these fields were added must still tell where the struct is NULL.
  return read.length > 0 ? read : (children[0]?.leaves ?? leaves)
}
