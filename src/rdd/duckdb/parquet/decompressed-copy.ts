import { existsSync, rmSync } from 'node:fs'
import { DecompressedLayout } from './decompressed-layout.ts'
import { bytesOf, columnCount, copyChunks, type CopyOrder } from './parquet-chunks.ts'
import { copiedColumns, ParquetCopy } from './parquet-copy.ts'
import type { ColumnChunk, Extent } from './parquet-footer.ts'

/**
 * Replaces the shared copy of row groups that are read again by one without compression, which later scans read faster. A first
 * scan gains nothing by that, and DuckDB may skip most of its row groups.
 * @param plain The shared name of the copy with compression.
 * @returns false if the task is to use that one
 */
export async function copyDecompressed(order: CopyOrder, plain: string): Promise<boolean> {
  const { host, path, source, footer, groups, chunks } = order
  const shared = `${plain}.decompressed`
  const columns = columnCount(groups)
  const layout = new DecompressedLayout(groups, source.sizeBytes)
  if (!existsSync(shared)) {
    const copied = copiedColumns(plain, { sizeBytes: source.sizeBytes, columns })
    if (!chunks.some(chunk => copied.has(chunk.column) && layout.slots.has(chunk))) return false
  }
  let isFilled: boolean
  {
    using copy = new ParquetCopy(path, shared, {
      sizeBytes: layout.sizeBytes,
      columns,
      tail: () => footer.tailFor(layout.describe()),
    })
    const missing = chunks.filter(({ column }) => !copy.has(column))
    isFilled = missing.length === 0 || (await fill(copy, missing, layout, order))
    if (isFilled) host.countRead(bytesOf(chunks) - bytesOf(missing))
  }
  for (const unused of isFilled ? [plain] : [shared, path]) rmSync(unused, { force: true })
  return isFilled
}

async function fill(
  copy: ParquetCopy,
  missing: readonly ColumnChunk[],
  { slots }: DecompressedLayout,
  order: CopyOrder,
): Promise<boolean> {
  const neededBytes = bytesOf(missing.map(chunk => slots.get(chunk) ?? chunk))
  if (neededBytes > order.spareBytes()) return false
  for (const chunk of missing) {
    const slot = slots.get(chunk)
    if (slot !== undefined && !(await decompress(copy, chunk, slot, order))) return false
  }
  await copyChunks(copy, missing, order, chunk => !slots.has(chunk))
  return true
}

/** @returns false for a chunk that is not what its footer says */
async function decompress(
  copy: ParquetCopy,
  chunk: ColumnChunk,
  slot: Extent,
  { host, signal, source }: CopyOrder,
): Promise<boolean> {
  // The codecs take longer to load than a small query to run.
  const { decompressedPages, OddChunk } = await import('./decompressed-pages.ts')
  const stored = Buffer.allocUnsafeSlow(chunk.end - chunk.start)
  let length = 0
  for await (const bytes of source.bytes(chunk.start, chunk.end)) {
    signal.throwIfAborted()
    stored.set(bytes, length)
    length += bytes.length
    host.free(bytes)
  }
  let at = slot.start
  try {
    for (const { head, values } of decompressedPages(
      stored.subarray(0, length),
      chunk,
      slot.end - slot.start,
    )) {
      copy.write(head, at)
      copy.write(values, at + head.length)
      at += head.length + values.length
      // zlib gives small results as parts of a buffer that others use too.
      if (values.length === values.buffer.byteLength) host.free(values)
    }
    return true
  } catch (error) {
    if (error instanceof OddChunk) return false
    throw error
  } finally {
    host.free(stored)
  }
}
