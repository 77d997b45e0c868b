import { storedNames, type StoredName } from '../../../rdd/io/formats/parquet/stored-names.ts'
import type { ColumnMapping } from '../../../rdd/plan/fragment.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { schemaColumns, type SchemaNode } from '../../../rdd/io/formats/parquet/footer/schema-tree.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { VALUE_BYTES, type ColumnSizes } from '../../planner/steps/relation.ts'
import { readLeaves } from './read-leaves.ts'

interface LeafSize {
  storedBytes: number
  weight: number
  decodedBytes: number
}

/** The totals of the files with one schema. */
interface SchemaSizes {
  /** By the folded name of the table's column. */
  nodes: Map<string | undefined, SchemaNode>
  storedName: StoredName
  leaves: LeafSize[]
}

/** Sums the size of each leaf over the Parquet files of a table. */
export class LeafSizes {
  readonly #bySchema = new Map<string, SchemaSizes>()
  readonly #mapping: ColumnMapping | undefined
  #totalBytes = 0
  #rows = 0

  constructor(mapping: ColumnMapping | undefined) {
    this.#mapping = mapping
  }

  /** @param columns The file's columns, with folded names. @param splitBytes The size of its splits. */
  add(path: string, footer: ParquetFooter, columns: readonly TypedColumn[], splitBytes: number): void {
    const sizes: SchemaSizes = this.#bySchema.get(footer.schema) ?? {
      nodes: new Map(schemaColumns(footer.elements()).map((node, at) => [columns[at]?.name, node])),
      storedName: storedNames(path, footer.elements(), this.#mapping),
      leaves: [],
    }
    this.#bySchema.set(footer.schema, sizes)
    this.#totalBytes += splitBytes
    for (const { rows, chunks } of footer.groups) {
      this.#rows += rows
      for (const [at, { start, end, values, uncompressedBytes, decodedBytes }] of chunks.entries()) {
        const leaf = (sizes.leaves[at] ??= { storedBytes: 0, weight: 0, decodedBytes: 0 })
        leaf.storedBytes += end - start
        leaf.weight += Math.max(uncompressedBytes + VALUE_BYTES * values, decodedBytes)
        leaf.decodedBytes += decodedBytes
      }
    }
  }

  /** Counts only the leaves that the types of these columns have. */
  of(columns: readonly TypedColumn[]): ColumnSizes {
    const read = columns
      .map(column => ({ name: folded(column.name), leaves: this.#leavesOf(column) }))
      .filter(({ leaves }) => leaves.length > 0)
    const relative = (measure: keyof LeafSize, total: number): Map<string, number> =>
      new Map(
        read.map(({ name, leaves }) => [name, leaves.reduce((sum, leaf) => sum + leaf[measure], 0) / total]),
      )
    return {
      columnFractions: relative('storedBytes', this.#totalBytes),
      weights: relative('weight', this.#totalBytes),
      valueBytes: relative('decodedBytes', this.#rows),
      rowDensity: this.#rows / Math.max(1, this.#totalBytes),
    }
  }

  #leavesOf({ name, type }: TypedColumn): LeafSize[] {
    return [...this.#bySchema.values()].flatMap(({ nodes, storedName, leaves }) => {
      const node = nodes.get(folded(name))
      return node ? readLeaves(node, type, [name], storedName).flatMap(at => leaves[at] ?? []) : []
    })
  }
}
