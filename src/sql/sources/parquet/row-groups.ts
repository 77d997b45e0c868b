import { schemaColumns, type SchemaNode } from '../../../rdd/io/formats/parquet/footer/schema-tree.ts'
import type { ColumnMapping } from '../../../rdd/plan/fragment.ts'
import { containsKind, type TypedColumn } from '../../../rows/types/data-type.ts'
import type { ParquetFooter, RowGroup } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import type { FoundFile } from '../../../rdd/plan/inputs/file-layout.ts'
import {
  bytesOfSplits,
  hasIntegerBounds,
  type ColumnSizes,
  type InputSplit,
  type StoredTable,
} from '../../planner/steps/relation.ts'
import { blockSplits, splitAcross } from '../files/file-inspection.ts'
import { GroupBounds } from './group-bounds.ts'
import { LeafSizes } from './leaf-sizes.ts'

/** The footer bytes per table that a plan may embed. It equals the size of a task's own first footer read. */
const PLANNED_FOOTER_BYTES_MAX = 64 * 1024

/** Derives a table's splits and column sizes from its Parquet footers. */
export class RowGroups {
  readonly #leafSizes: LeafSizes
  readonly #footers = new Map<number, Uint8Array>()
  readonly #nodesBySchema = new Map<string, SchemaNode[]>()
  readonly #outlivesFooters: boolean

  /** @param outlivesFooters The splits will be cached, and the footers will not. */
  constructor({
    mapping,
    outlivesFooters = false,
  }: {
    mapping?: ColumnMapping | undefined
    outlivesFooters?: boolean
  }) {
    this.#outlivesFooters = outlivesFooters
    this.#leafSizes = new LeafSizes(mapping)
  }

  /** @param columns The file's columns, with folded names. @param isSplittable Row groups can be read separately. */
  add(
    file: FoundFile,
    index: number,
    footer: ParquetFooter,
    columns: readonly TypedColumn[],
    isSplittable: boolean,
  ): InputSplit[] {
    const { groups } = footer
    if (file.blocks.length > 1) this.#footers.set(index, footer.bytes)
    const isByGroup =
      isSplittable && groups.every(({ start }, at) => at === 0 || start > groups[at - 1]!.start)
    const blocks = blockSplits(file, index, isByGroup)
    const nodes = this.#nodesBySchema.getOrInsertComputed(footer.schema, () =>
      schemaColumns(footer.elements()),
    )
    const statistics = groups.map(
      group => new GroupBounds(group, footer, { columns, nodes }, this.#outlivesFooters),
    )
    const splits = isByGroup ? groupSplits(groups, blocks, columns, statistics) : blocks
    this.#leafSizes.add(file.path, footer, columns, bytesOfSplits(splits))
    return splits
  }

  /**
   * Totals over the files added so far.
   * @param mayPrune Whether tasks can read a column of the table with any subset of its struct fields.
   */
  sizes(
    columns: readonly TypedColumn[],
    mayPrune: (column: TypedColumn) => boolean = () => true,
  ): ColumnSizes & Pick<StoredTable, 'footers' | 'pruning'> {
    const leafSizes = this.#leafSizes
    const nested = columns.filter(each => containsKind(each.type, 'struct') && mayPrune(each))
    const footerBytes = this.#footers.values().reduce((sum, { length }) => sum + length, 0)
    return {
      ...(footerBytes <= PLANNED_FOOTER_BYTES_MAX && { footers: this.#footers }),
      ...(nested.length > 0 && { pruning: { columns: new Set(nested.map(({ name }) => name)), leafSizes } }),
      ...leafSizes.of(columns),
    }
  }
}

function groupSplits(
  groups: readonly RowGroup[],
  blocks: readonly InputSplit[],
  columns: readonly TypedColumn[],
  statistics: readonly GroupBounds[],
): InputSplit[] {
  let block = 0
  return groups.map(({ start, end, rows, chunks }, at) => {
    while (blocks[block]!.end <= start) block++
    const known = chunks.flatMap(({ column, bounds }) => {
      const { name = '', type } = columns[column] ?? {}
      return bounds !== undefined && type !== undefined && hasIntegerBounds(type)
        ? [[name, bounds] as const]
        : []
    })
    const next = groups[at + 1]?.start ?? end
    let last = block
    while (blocks[last]!.end < next) last++
    return {
      ...splitAcross(blocks.slice(block, last + 1), start, next),
      rows,
      isRowGroup: true,
      bounds: new Map(known),
      statistics: statistics[at]!,
    }
  })
}
