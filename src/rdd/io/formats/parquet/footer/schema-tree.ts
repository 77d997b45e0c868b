/** An entry of the schema in a Parquet footer. */
export interface SchemaElement {
  name: string
  children: number
  physicalType?: number
  convertedType?: number
  hasLogicalType?: boolean
  /** Of a decimal. */
  scale?: number
  /** The unit of a timestamp with a logical type. */
  ticksPerMs?: number | undefined
  /** A timestamp in nanoseconds with `isAdjustedToUTC`. */
  isZonedNanoseconds?: boolean
  field_id?: number
}

/** A column or a nested field of a Parquet file. */
export interface SchemaNode {
  element: SchemaElement
  children: SchemaNode[]
  /** The positions of its column chunks in a row group. */
  leaves: number[]
}

/** Links the elements of a schema. The nodes keep their order, so the first is the root. */
export function schemaNodes(elements: readonly SchemaElement[]): SchemaNode[] {
  const nodes: SchemaNode[] = []
  let leafCount = 0
  const next = (): SchemaNode => {
    const element = elements[nodes.length]!
    const node: SchemaNode = { element, children: [], leaves: [] }
    nodes.push(node)
    while (node.children.length < element.children && nodes.length < elements.length)
      node.children.push(next())
    node.leaves = element.children === 0 ? [leafCount++] : node.children.flatMap(child => child.leaves)
    return node
  }
  if (elements.length > 0) next()
  return nodes
}

/** The top-level columns. */
export function schemaColumns(elements: readonly SchemaElement[]): SchemaNode[] {
  return schemaNodes(elements)[0]?.children ?? []
}
