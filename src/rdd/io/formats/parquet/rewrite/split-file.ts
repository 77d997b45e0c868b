import { createReadStream, statSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import type { Extent } from '../footer/chunk-metadata.ts'
import { movedGroup } from '../footer/moved-group.ts'
import { ParquetFooter, type RowGroup } from '../footer/parquet-footer.ts'

const MAGIC = Buffer.from('PAR1')
const READ_BYTES = 2 ** 20
/** A file that is only this much too large stays whole. */
const TOLERANCE = 1.1

/**
 * Divides a local file that DuckDB has written between its row groups, without decoding them. DuckDB's own option for
 * the size of files would lose the order of rows.
 * @returns files of about equal size, in order; the file itself if it is small enough
 */
export async function* splitFile(
  path: string,
  bytesMax: number,
  newPath: () => string,
): AsyncGenerator<string, void> {
  const { size } = statSync(path)
  if (size <= TOLERANCE * bytesMax) return yield path
  const footer = await ParquetFooter.readLocal(path)
  const partBytes = size / Math.ceil(size / bytesMax)
  for (const groups of Map.groupBy(footer.groups, ({ start, end }) =>
    Math.floor((start + end) / 2 / partBytes),
  ).values()) {
    const part = newPath()
    await writeFile(part, contentOf(path, footer, groups), { flag: 'wx' })
    yield part
  }
}

/** DuckDB writes the Bloom filters after all row groups, in the same order. */
async function* contentOf(
  path: string,
  footer: ParquetFooter,
  groups: readonly RowGroup[],
): AsyncGenerator<Uint8Array, void> {
  const read = ({ start, end }: Extent): AsyncIterable<Uint8Array> =>
    createReadStream(path, { start, end: end - 1, highWaterMark: READ_BYTES })
  const data = extentOf(groups)
  const filters = groups.flatMap(({ chunks }) => chunks.flatMap(chunk => chunk.bloomFilter ?? []))
  const blooms = extentOf(filters)
  yield MAGIC
  yield* read(data)
  if (filters.length > 0) yield* read(blooms)
  const positionOf = (old: number): number =>
    MAGIC.length - data.start + (old < blooms.start ? old : data.end + old - blooms.start)
  yield footer.tailFor(groups.map(group => movedGroup(group, positionOf)))
}

function extentOf(parts: readonly Extent[]): Extent {
  return {
    start: parts.reduce((least, { start }) => Math.min(least, start), Infinity),
    end: parts.reduce((most, { end }) => Math.max(most, end), 0),
  }
}
