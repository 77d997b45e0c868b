import { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { packedFiles, type SourcedGroup } from '../../../rdd/io/formats/parquet/rewrite/packed-groups.ts'
import { ofPart, type FolderStart } from '../../../rdd/plan/fragment.ts'
import { batchingBytes, type FragmentHost } from '../../duckdb/fragment-host.ts'
import type { TypedFragment } from '../../duckdb/typed-plan.ts'
import { UNDIVIDED_FRACTION_MAX } from '../../sources/parquet/oversized-groups.ts'
import { TABLE_FILE_BYTES, tableFileStart } from './saved-files.ts'

/** Writes a table's files by copying the row groups of a task's input, which saves decoding and encoding their rows. */

/** Undefined if the task must run its query instead. */
export async function groupsToCopy(
  { inputs, output }: TypedFragment,
  host: FragmentHost,
): Promise<SourcedGroup[] | undefined> {
  const source = inputs[0]?.source
  if (output.kind !== 'file' || output.mayCopyGroups !== true || source?.kind !== 'files') return undefined
  const groups: SourcedGroup[] = []
  for (const [index, ranges] of Map.groupBy(ofPart(source.ranges, host.partition), ({ file }) => file)) {
    const file = host.open(source.scan.files[index]!)
    // The footer in a plan lacks the Bloom filters.
    const footer = await ParquetFooter.read(file, 'all')
    for (const group of ranges.flatMap(range => footer.groupsIn(range)))
      groups.push({ source: file, footer, group })
  }
  // A similar task must be able to read them back as they are.
  const groupBytesMax = UNDIVIDED_FRACTION_MAX * batchingBytes(host)
  const fits = ({ group }: SourcedGroup): boolean =>
    group.chunks.reduce((sum, { decodedBytes }) => sum + decodedBytes, 0) <= groupBytesMax
  return groups.every(fits) ? groups : undefined
}

/** Yields the same kinds of elements as `savedFiles`. */
export async function* copiedFiles(
  groups: readonly SourcedGroup[],
  { columns }: TypedFragment,
  host: FragmentHost,
): AsyncGenerator<readonly [Uint8Array | FolderStart], void> {
  for (const [at, file] of packedFiles(groups, TABLE_FILE_BYTES).entries()) {
    yield [tableFileStart(file.footer, columns, [], host.partition, at)]
    for await (const piece of file.content()) yield [piece]
  }
  host.countSaved?.(groups.reduce((sum, { group }) => sum + group.rows, 0))
}
