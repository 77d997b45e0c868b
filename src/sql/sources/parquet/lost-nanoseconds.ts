import { STATISTICS } from '../../../rdd/io/formats/parquet/footer/footer-fields.ts'
import { ThriftReader, TYPE } from '../../../rdd/io/formats/parquet/footer/thrift-reader.ts'
import {
  containsType,
  TIMESTAMPTZ,
  TIMESTAMPTZ_NS,
  transformType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { ColumnChunk } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'
import type { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import type { ReaderSyntax } from '../../duckdb/reader-syntax.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { nanosecondsFault } from '../files/nanoseconds-check.ts'

/** Some writers, such as fastparquet, set only the deprecated fields. */
const BOUNDS: readonly number[] = [
  STATISTICS.min,
  STATISTICS.max,
  STATISTICS.deprecatedMin,
  STATISTICS.deprecatedMax,
]

/**
 * Nanoseconds that are adjusted to UTC are read as TIMESTAMPTZ, which has microseconds. Most such columns have no
 * further digits, so those whose bounds are all whole microseconds are read, and tasks check their values.
 */
export class LostNanoseconds {
  /** By folded column name. Each names the first file that may lose digits. */
  readonly faults = new Map<string, string>()
  /** The indexes of the leaves of that type, by schema. */
  readonly #leaves = new Map<string, number[]>()

  readonly #syntax: ReaderSyntax

  constructor(syntax: ReaderSyntax) {
    this.#syntax = syntax
  }

  add(path: string, footer: ParquetFooter, columns: readonly TypedColumn[]): void {
    for (const leaf of this.#leaves.getOrInsertComputed(footer.schema, () => zonedNanosecondLeaves(footer))) {
      const chunk = footer.groups
        .flatMap(({ chunks }) => chunks[leaf] ?? [])
        .find(each => mayLoseDigits(each, footer))
      const name = chunk && columns[chunk.column]?.name
      if (name !== undefined)
        this.faults.getOrInsertComputed(
          folded(name),
          () => `${path}: ${nanosecondsFault(name, this.#syntax)}`,
        )
    }
  }
}

/** A column as a table has it. @param column As DuckDB describes it. */
export function withoutZonedNanoseconds({ name, type }: TypedColumn): TypedColumn {
  return { name, type: transformType(type, part => (isSameType(part, TIMESTAMPTZ_NS) ? TIMESTAMPTZ : part)) }
}

/** The folded names of the columns that tasks must check. @param columns As DuckDB describes them. */
export function zonedNanosecondColumns(columns: readonly TypedColumn[]): string[] {
  return columns
    .filter(({ type }) => containsType(type, part => isSameType(part, TIMESTAMPTZ_NS)))
    .map(({ name }) => folded(name))
}

function zonedNanosecondLeaves(footer: ParquetFooter): number[] {
  const leaves = footer.elements().filter(({ children }) => children === 0)
  return leaves.flatMap(({ isZonedNanoseconds }, at) => (isZonedNanoseconds ? [at] : []))
}

function mayLoseDigits({ isAllNull, statisticsAt }: ColumnChunk, footer: ParquetFooter): boolean {
  if (isAllNull) return false
  if (statisticsAt === undefined) return true
  const bounds: Buffer[] = []
  const reader = new ThriftReader(footer.bytes)
  reader.at = statisticsAt
  reader.struct((field, type) => {
    if (BOUNDS.includes(field) && type === TYPE.binary) bounds.push(reader.binary())
  })
  return (
    bounds.length === 0 || bounds.some(bound => bound.length !== 8 || bound.readBigInt64LE() % 1000n !== 0n)
  )
}
