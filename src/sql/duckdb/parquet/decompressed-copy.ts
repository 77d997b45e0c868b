import { rmSync } from 'node:fs'
import { DecompressedLayout } from '../../../rdd/io/formats/parquet/rewrite/decompressed-layout.ts'
import { bytesOf, columnCount, copyChunks, type CopyRequest } from './parquet-chunks.ts'
import { sweepSoon } from './copy-cache.ts'
import { copiedColumns, linkComplete, ParquetCopy } from './parquet-copy.ts'
import type { ColumnChunk, Extent } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'

/** A task uses the decompressed copy if at least this fraction of the bytes it needs has been read before. */
const REREAD_FRACTION_MIN = 1 / 2

/**
 * Caches repeatedly read columns in a shared, uncompressed copy, which scans faster. A first scan would not benefit,
 * and DuckDB may skip most of its row groups.
 * @param plain The shared path of the compressed copy.
 * @returns false if the task should use the compressed copy
 */
export async function copyDecompressed(request: CopyRequest, plain: string): Promise<boolean> {
  const { host, path, source, footer, groups, chunks } = request
  const shared = `${plain}.decompressed`
  const columns = columnCount(groups)
  const layout = new DecompressedLayout(groups, source.sizeBytes)
  if (linkComplete(shared, path, { sizeBytes: layout.sizeBytes, columns }, chunks)) {
    host.countRead(bytesOf(chunks))
    return true
  }
  const inPlain = copiedColumns(plain, { sizeBytes: source.sizeBytes, columns })
  const inShared = copiedColumns(shared, { sizeBytes: layout.sizeBytes, columns })
  const again = chunks.filter(({ column }) => inPlain.has(column) || inShared.has(column))
  const isUseful = again.some(chunk => layout.slots.has(chunk) || !inPlain.has(chunk.column))
  if (!isUseful || bytesOf(again) < REREAD_FRACTION_MIN * bytesOf(chunks)) return false
  let isFilled: boolean
  {
    using copy = new ParquetCopy(path, shared, {
      sizeBytes: layout.sizeBytes,
      columns,
      tail: () => footer.tailFor(layout.describe()),
    })
    const missing = chunks.filter(({ column }) => !copy.has(column))
    isFilled = missing.length === 0 || (await fill(copy, missing, layout, request))
    if (isFilled) host.countRead(bytesOf(chunks) - bytesOf(missing))
  }
  sweepSoon(host.native)
  if (!isFilled) for (const unused of [shared, path]) rmSync(unused, { force: true })
  else if (inPlain.values().every(each => inShared.has(each) || chunks.some(({ column }) => column === each)))
    rmSync(plain, { force: true })
  return isFilled
}

async function fill(
  copy: ParquetCopy,
  missing: readonly ColumnChunk[],
  { slots }: DecompressedLayout,
  request: CopyRequest,
): Promise<boolean> {
  const neededBytes = bytesOf(missing.map(chunk => slots.get(chunk) ?? chunk))
  if (neededBytes > request.spareBytes()) return false
  for (const chunk of missing) {
    const slot = slots.get(chunk)
    if (slot !== undefined && !(await decompress(copy, chunk, slot, request))) return false
  }
  await copyChunks(copy, missing, request, chunk => !slots.has(chunk))
  return true
}

/** @returns false if the chunk does not match its footer */
async function decompress(
  copy: ParquetCopy,
  chunk: ColumnChunk,
  slot: Extent,
  { host, signal, source }: CopyRequest,
): Promise<boolean> {
  // The codecs take longer to load than a small query to run.
  const { decompressedPages, MalformedChunk } =
    await import('../../../rdd/io/formats/parquet/rewrite/decompressed-pages.ts')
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
      // zlib returns small results as slices of a pooled buffer, which must not be freed.
      if (values.length === values.buffer.byteLength) host.free(values)
    }
    return true
  } catch (error) {
    if (error instanceof MalformedChunk) return false
    throw error
  } finally {
    host.free(stored)
  }
}
