import { createReadStream, statSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { ParquetFooter } from '../footer/parquet-footer.ts'
import { packedFiles, SIZE_TOLERANCE, type SourcedGroup } from './packed-groups.ts'

const READ_BYTES = 2 ** 20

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
  if (statSync(path).size <= SIZE_TOLERANCE * bytesMax) return yield path
  const footer = await ParquetFooter.readLocal(path, 'all')
  const source: SourcedGroup['source'] = {
    bytes: (start, end) => createReadStream(path, { start, end: end - 1, highWaterMark: READ_BYTES }),
  }
  const groups = footer.groups.map(group => ({ source, footer, group }))
  for (const file of packedFiles(groups, bytesMax)) {
    const part = newPath()
    await writeFile(part, file.content(), { flag: 'wx' })
    yield part
  }
}
