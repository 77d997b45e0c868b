import { storedNames } from '../../../rdd/io/formats/parquet/stored-names.ts'
import type { Scan, ScannedFile } from '../../../rdd/plan/fragment.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { prunedFooter } from '../../../rdd/io/formats/parquet/footer/pruned-footer.ts'
import { schemaColumns } from '../../../rdd/io/formats/parquet/footer/schema-tree.ts'
import { readLeaves } from './read-leaves.ts'

/** What a task reads of a Parquet file. */
export interface Projection {
  /** It lacks the leaves of `columns` that are not read. */
  footer: ParquetFooter
  /** By their index in the file. */
  columns: ReadonlySet<number>
}

/** @param wanted A column may appear several times, with different fields. */
export function projectionOf(
  file: ScannedFile,
  footer: ParquetFooter,
  scan: Scan,
  wanted: readonly TypedColumn[],
): Projection {
  const elements = footer.elements()
  const nodes = schemaColumns(elements)
  const names =
    scan.table === undefined ? scan.readings[file.reading]!.names : nodes.map(node => node.element.name)
  const storedName = storedNames(file.path, elements, scan.mapping)
  const byName = Map.groupBy(wanted, ({ name }) =>
    (scan.mapping ? storedName([name], names) : name)?.toLowerCase(),
  )
  const columns = new Set<number>()
  const dropped = new Set<number>()
  for (const [at, node] of nodes.entries()) {
    const readers = byName.get(names[at]?.toLowerCase() ?? '')
    if (readers === undefined) continue
    columns.add(at)
    const read = new Set(readers.flatMap(({ name, type }) => readLeaves(node, type, [name], storedName)))
    for (const leaf of node.leaves) if (!read.has(leaf)) dropped.add(leaf)
  }
  return { footer: prunedFooter(footer, dropped), columns }
}
