import { ELEMENT, FILE, GROUP } from './footer-fields.ts'
import { integerBytes, structListHead, ThriftReader } from './thrift-reader.ts'
import type { ParquetFooter } from './parquet-footer.ts'
import { schemaNodes, type SchemaNode } from './schema-tree.ts'

/** The tasks of a query prune a cached footer in the same way, so its latest result is kept. */
const latest = new WeakMap<ParquetFooter, { key: string; pruned: ParquetFooter }>()

/**
 * The footer that a file would have without some leaves. DuckDB cannot read those, whatever its plan.
 * @param dropped Positions in a row group. Each top-level column must keep a leaf.
 */
export function prunedFooter(footer: ParquetFooter, dropped: ReadonlySet<number>): ParquetFooter {
  if (dropped.size === 0) return footer
  const key = [...dropped].join()
  const known = latest.get(footer)
  const pruned = known?.key === key ? known.pruned : footer.rewritten(withoutLeaves(footer, dropped))
  latest.set(footer, { key, pruned })
  return pruned
}

function withoutLeaves(footer: ParquetFooter, dropped: ReadonlySet<number>): Buffer {
  const { bytes } = footer
  const reader = new ThriftReader(bytes)
  const pieces: Uint8Array[] = []
  let copied = 0
  const rewriteList = (rewrite: (struct: Buffer, at: number) => Buffer[]): void => {
    pieces.push(bytes.subarray(copied, reader.at))
    const structs = reader.list(() => {
      const start = reader.at
      reader.struct()
      return bytes.subarray(start, reader.at)
    })
    const kept = structs.flatMap(rewrite)
    pieces.push(structListHead(kept.length), Buffer.concat(kept))
    copied = reader.at
  }
  const nodes = schemaNodes(footer.elements())
  const isKept = ({ leaves }: SchemaNode): boolean => leaves.some(leaf => !dropped.has(leaf))
  const keptElement = (struct: Buffer, at: number): Buffer[] => {
    const node = nodes[at]
    return node && isKept(node) ? [withChildCount(struct, node.children.filter(isKept).length)] : []
  }
  const keptLeaf = (struct: Buffer, at: number): Buffer[] => (dropped.has(at) ? [] : [struct])
  reader.struct(field => {
    if (field === FILE.schema) rewriteList(keptElement)
    else if (field === FILE.columnOrders) rewriteList(keptLeaf)
    else if (field === FILE.rowGroups)
      reader.list(() => reader.field(GROUP.chunks, () => rewriteList(keptLeaf)))
  })
  return Buffer.concat([...pieces, bytes.subarray(copied)])
}

function withChildCount(element: Buffer, count: number): Buffer {
  const reader = new ThriftReader(element)
  const changed = reader.field(ELEMENT.children, () => {
    const before = element.subarray(0, reader.at)
    reader.integer()
    return Buffer.concat([before, integerBytes(count), element.subarray(reader.at)])
  })
  return changed ?? element
}
