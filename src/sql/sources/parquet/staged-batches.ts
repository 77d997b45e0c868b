import { dirname } from 'node:path'
import { collectGarbage } from '../../../base/process/garbage.ts'
import { tooLarge, type FileInput } from '../../../rdd/io/formats/file-input.ts'
import { leafBatches } from '../../../rdd/io/formats/parquet/pages/leaf-batches.ts'
import { ParquetInput } from '../../../rdd/io/formats/parquet/parquet-input.ts'
import { checkFreeSpace } from '../../duckdb/disk-space.ts'
import { batchingBytes, shareBytes } from '../../duckdb/fragment-host.ts'
import { batchFileBytesFor, VALUE_COPIES } from '../../duckdb/long-rows.ts'
import { BatchFile, type Batch } from '../../../rdd/io/formats/parquet/rewrite/batch-file.ts'
import type { Extent } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'
import { physicalChunks } from '../../../rdd/io/formats/parquet/rewrite/physical-chunks.ts'
import type { Staged, Unstaged } from '../files/joined-files.ts'
import type { Staging } from '../files/staged-files.ts'
import { sizeOfGroups } from '../files/staged-size.ts'
import type { Projection } from './projection.ts'
import { skipsRows } from '../../../rdd/plan/fragment.ts'

/** The allocator holds more than the pages, and an idle DuckDB takes the worker's usual margin. */
const PAGE_OVERHEAD = 4 / 3

interface Selection extends Projection {
  /** Only these rows of the range's one row group. */
  rows: Extent | undefined
}

/**
 * Stages a range of a Parquet file as small files with small row groups. DuckDB's memory then no longer depends on how
 * the file was written, and a task can be sliced between any two of the files.
 * @throws TASK_MEMORY if the original's pages do not fit, BAD_CONTENT
 */
export async function stageInBatches(
  original: Unstaged,
  selection: Selection,
  newPath: () => string,
): Promise<Staged[]> {
  const { host, file, range, signal } = original
  const { footer } = selection
  const fileBytes = batchFileBytesFor(batchingBytes(host))
  const firstRow = footer.rowsBefore(range.start) + (selection.rows?.start ?? 0)
  const rowsMax = neededRows(original)
  await using input = new ParquetInput({ ...host.open(file), reserve: reserving(original, selection) })
  await using batches = input.decodeAll(batchesOf(input, range, selection))
  const staged: Staged[] = []
  let next = await batches.next()
  for (let start = firstRow; next.done !== true && start - firstRow < rowsMax;) {
    const path = newPath()
    checkFreeSpace(fileBytes, dirname(path), host)
    using written = new BatchFile(path)
    while (next.done !== true && written.sizeBytes < fileBytes) {
      signal.throwIfAborted()
      written.add(next.value)
      next = await batches.next()
    }
    written.finish(footer)
    const { rows, sizeBytes, longest } = written
    const size = { decodedBytes: sizeBytes, rowBytes: sizeBytes / rows, longest }
    staged.push({ ...original, path, footer, size, rows: { start, end: start + rows } })
    start += rows
    // V8 would let 100 MB of dead buffers accumulate, which stay resident while DuckDB runs.
    collectGarbage('young')
  }
  return staged
}

/**
 * Stages a range as one file of plain, uncompressed pages, in which rows keep their numbers.
 * @throws as `stageInBatches`
 */
export async function stageDecoded(staging: Staging, projection: Projection): Promise<void> {
  const { host, file, range, signal, path } = staging
  const selection: Selection = { ...projection, rows: undefined }
  const stepBytes = batchFileBytesFor(batchingBytes(host))
  await using input = new ParquetInput({ ...host.open(file), reserve: reserving(staging, selection) })
  using written = new BatchFile(path)
  let checkedBytes = 0
  for await (const batch of input.decodeAll(batchesOf(input, range, selection))) {
    signal.throwIfAborted()
    if (written.sizeBytes >= checkedBytes) {
      checkFreeSpace(stepBytes, dirname(path), host)
      collectGarbage('young')
      checkedBytes = written.sizeBytes + stepBytes
    }
    written.add(batch)
    if (written.rows >= neededRows(staging)) break
  }
  written.finish(projection.footer)
}

function neededRows({ host, file }: Unstaged): number {
  // The first rows may all be deleted.
  return skipsRows(file) ? Infinity : (host.firstRows ?? Infinity)
}

async function* batchesOf(
  input: ParquetInput,
  range: Extent,
  { footer, columns, rows }: Selection,
): AsyncGenerator<Batch, void> {
  for (const group of footer.groupsIn(range)) {
    const chunks = await physicalChunks(footer, group)
    const read = chunks.filter((_, at) => columns.has(group.chunks[at]!.column))
    for await (const { count, leaves } of leafBatches(input, read, group.rows, rows))
      yield { rows: count, chunks, leaves: new Map(read.map((chunk, at) => [chunk, leaves[at]!])) }
  }
}

/** DuckDB has not begun, so the pages may take all of the task's memory. */
export function reserving(
  { host, file, range }: Unstaged,
  { footer, columns }: Projection,
): FileInput['reserve'] {
  let reservedBytes = 0
  return async (pageBytes, explain) => {
    const bytes = Math.ceil(PAGE_OVERHEAD * pageBytes)
    if (bytes <= reservedBytes) return
    const isGranted = await host.awaitMemory(bytes)
    // A task has DuckDB's minimum even on the smallest peer.
    if (!isGranted && bytes > shareBytes(host)) {
      const need = explain()
      const valueBytes = sizeOfGroups(footer, footer.groupsIn(range), columns).longest?.valueBytes ?? 0
      const enoughBytes = Math.ceil(Math.max(PAGE_OVERHEAD * need.bytes, VALUE_COPIES * valueBytes))
      const limit = { operator: host.operator, limitBytes: shareBytes(host) }
      throw tooLarge(file.path, { ...need, bytes: enoughBytes }, limit)
    }
    reservedBytes = bytes
  }
}
