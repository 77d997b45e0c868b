import { bodyOf } from '../../../base/transport/body.ts'
import { containsKind, type TypedColumn } from '../../../rows/types/data-type.ts'
import type { Reading, Scan } from '../../../rdd/plan/fragment.ts'
import { movedGroup } from '../../../rdd/io/formats/parquet/footer/moved-group.ts'
import { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import type { Joiner, Part } from '../files/joined-files.ts'
import { checkedProjection } from './checked-projection.ts'
import { hasUnsupportedChunk } from '../../duckdb/parquet/unsupported-chunks.ts'

/** Concatenates Parquet files unchanged, and appends a footer that lists all their row groups. */

interface ParquetPart extends Part {
  footer: ParquetFooter
}

/** Whether rows may move to other files. Options such as file_row_number depend on their boundaries. */
export function mayMoveRows({ options }: Reading): boolean {
  return options.every(option => /^"(?:binary_as_string|can_have_nan)" = /.test(option))
}

/** @param wanted The columns to read. One reader gets small and large files, so all must have the same leaves. */
export function parquetJoiner(
  scan: Scan,
  reading: Reading,
  wanted: readonly TypedColumn[],
): Joiner<ParquetPart> {
  const hasStructs = wanted.some(({ type }) => containsKind(type, 'struct'))
  const mayJoin = mayMoveRows(reading)
  return {
    async partOf(original, stored) {
      const { file, range } = original
      const content = Buffer.from(stored.buffer, stored.byteOffset, stored.length)
      const whole = await ParquetFooter.read({
        path: file.path,
        sizeBytes: content.length,
        bytes: (start, end) => bodyOf(content.subarray(start, end)),
      })
      const footer =
        hasStructs || whole.hasLegacyCalendar
          ? (await checkedProjection(original, whole, scan, wanted)).footer
          : whole
      if (!footer.groups.every(({ start }) => start >= range.start && start < range.end)) return undefined
      if (hasUnsupportedChunk(footer.groups)) return undefined
      // Besides the schema, created_by and the key-value metadata affect how DuckDB reads values and statistics.
      const common = mayJoin ? footer.tailFor([]) : undefined
      if (!footer.isCorrected) return { content, footer, common }
      return { content: Buffer.concat([content, footer.tailFor(footer.groups)]), footer, common }
    },
    join: joinParquet,
  }
}

/** @param parts Files with the same schema and metadata. */
export function joinParquet(parts: readonly Pick<ParquetPart, 'content' | 'footer'>[]): Uint8Array[] {
  let at = 0
  const groups = parts.flatMap(({ content, footer }) => {
    const start = at
    at += content.length
    return footer.groups.map(group => movedGroup(group, old => start + old))
  })
  return [...parts.map(({ content }) => content), parts[0]!.footer.tailFor(groups)]
}
