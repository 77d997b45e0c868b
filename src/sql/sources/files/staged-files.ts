import { hash } from 'node:crypto'
import { appendFileSync, existsSync, linkSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { LRUCache } from 'lru-cache'
import { pushAll } from '../../../base/arrays.ts'
import { isUnsplittable, utf8BomBytes } from '../../../base/content/text-bytes.ts'
import { blocksWithin, sizeOf } from '../../../rdd/plan/inputs/file-layout.ts'
import { skipsRows, type Scan, type ScannedFile } from '../../../rdd/plan/fragment.ts'
import { isRemoteBlock } from '../../../rdd/plan/remote-access.ts'
import type { StoredBlock } from '../../../rdd/plan/stored-file.ts'
import { blankOf, cleanText, isUntidy, mayHaveBlankLine } from './clean-text.ts'
import { checkFreeSpace, spareBytesIn } from '../../duckdb/disk-space.ts'
import { isOvercommitted, type FragmentHost } from '../../duckdb/fragment-host.ts'
import { refuseTotalRow } from './total-row.ts'
import { RecordLimits } from './record-limits.ts'
import { copyDecompressed } from '../../duckdb/parquet/decompressed-copy.ts'
import { firstPages } from '../../../rdd/io/formats/parquet/rewrite/first-pages.ts'
import { bytesOf, columnCount, copyChunks } from '../../duckdb/parquet/parquet-chunks.ts'
import { sweepSoon } from '../../duckdb/parquet/copy-cache.ts'
import { claimCopy, linkComplete, ParquetCopy } from '../../duckdb/parquet/parquet-copy.ts'
import type { ColumnChunk, Extent } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'
import { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { dropMalformedLines, warnOfDropped } from './malformed-records.ts'

/**
 * Stages ranges of stored files in DuckDB's directory. A local block that DuckDB can read unchanged is hard-linked.
 * Everything else is copied: for Parquet, only the needed column chunks, into a sparse file.
 */

/** The interval at which the checksums of an unchanged linked block are verified again. */
const VERIFIED_MS = 600_000
/** Whether a block may be read in place, by block file and period. */
const verdicts = new LRUCache<string, boolean>({ max: 10_000 })
/** The size is counted in column chunks, of about 200 bytes each. */
const footers = new LRUCache<string, ParquetFooter>({
  maxSize: 100_000,
  sizeCalculation: ({ groups }) => groups.reduce((sum, { chunks }) => sum + chunks.length, 1),
})
/** The decompressed size is unknown, so free space is checked each time this much is written. */
const CHECKED_BYTES = 4 * 2 ** 20
const RETURN = 0x0d

export interface Staging {
  host: FragmentHost
  signal: AbortSignal
  format: Scan['format']
  file: ScannedFile
  range: Extent
  /** The local path that DuckDB reads. */
  path: string
  /** Set if the local file has only some lines of the range: how many come before them. */
  firstLine?: number
}

export async function footerOf({ host, file }: Pick<Staging, 'host' | 'file'>): Promise<ParquetFooter> {
  const key = footerKey(file)
  const footer =
    footers.get(key) ??
    (file.footer ? ParquetFooter.withoutBloomFilters(file.footer) : await ParquetFooter.read(host.open(file)))
  footers.set(key, footer)
  return footer
}

/** @param columns Those that DuckDB may read, by their index in the file. */
export async function stageParquet(
  staging: Staging,
  footer: ParquetFooter,
  columns: ReadonlySet<number>,
): Promise<void> {
  const { host, file, range, signal, path } = staging
  const source = host.open(file)
  const groups = footer.groupsIn(range)
  const chunks: ColumnChunk[] = []
  // The first pages may have only deleted rows.
  const firstRows = skipsRows(file) ? undefined : host.firstRows
  for (const group of groups) {
    const all = firstRows === undefined ? group.chunks : await firstPages(source, group, firstRows)
    pushAll(
      chunks,
      all.filter(({ column }) => columns.has(column)),
    )
  }
  const [only, other] = file.blocks
  const mayLink = other === undefined && groups.length === footer.groups.length && !footer.isCorrected
  if (mayLink && (await linked(staging, only))) {
    host.countRead(bytesOf(chunks))
    return
  }
  const name = hash('sha256', JSON.stringify([footerKey(file), footer.schema, range.start, range.end]))
  const { copiesDirectory, blocks } = host.native
  const shared = copiesDirectory && join(copiesDirectory, name)
  const isRemote = blocksWithin(file, range).some(
    ({ blockId }) => isRemoteBlock(blockId) || !existsSync(blocks?.pathOf(blockId) ?? ''),
  )
  const spareBytes = (): number => spareBytesIn(dirname(path), host)
  const request = { host, spareBytes, signal, path, source, footer, groups, chunks }
  // A second copy would fetch remote bytes again, and decompressing holds a whole chunk in memory.
  if (shared && !isRemote && !isOvercommitted(host) && (await copyDecompressed(request, shared))) return
  const layout = { sizeBytes: source.sizeBytes, columns: columnCount(groups) }
  if (shared && linkComplete(shared, path, layout, chunks)) return host.countRead(bytesOf(chunks))
  using _claim = shared && isRemote ? await claimCopy(shared, signal) : undefined
  using _sweep = { [Symbol.dispose]: () => sweepSoon(host.native) }
  using copy = new ParquetCopy(path, shared, { ...layout, tail: () => footer.tailFor(groups) })
  const missing = chunks.filter(({ column }) => !copy.has(column))
  checkFreeSpace(bytesOf(missing), dirname(path), host)
  host.countRead(bytesOf(chunks) - bytesOf(missing))
  await copyChunks(copy, missing, request)
}

function footerKey({ blocks, footer }: ScannedFile): string {
  return JSON.stringify([blocks.at(-1), footer === undefined])
}

/** Stages text decompressed, in UTF-8, and with uniform line endings. */
export async function stageText(staging: Staging, scan: Scan): Promise<void> {
  await linkOrCopyText(staging, scan)
  await refuseTotalRow(staging, scan, staging.path)
  if (scan.format !== 'json' || !scan.readings[staging.file.reading]!.dropsMalformed) return
  checkFreeSpace(statSync(staging.path).size, dirname(staging.path), staging.host)
  const dropped = await dropMalformedLines(staging.path)
  if (dropped !== undefined) warnOfDropped(staging, scan, dropped)
}

async function linkOrCopyText(staging: Staging, scan: Scan): Promise<void> {
  const { host, file, range, signal } = staging
  const reading = scan.readings[file.reading]!
  const blank = blankOf(reading)
  const footerLines = range.end === sizeOf(file.blocks) ? (reading.footerLines ?? 0) : 0
  const newLimits = (): RecordLimits => new RecordLimits(file.path, scan.format, reading, range.start)
  let limits = newLimits()
  const isPlain = (chunk: Uint8Array, isFirst: boolean): boolean => {
    limits.check(chunk)
    return (
      !(isFirst && (isUnsplittable(chunk) || utf8BomBytes(chunk) > 0)) &&
      !(scan.format === 'csv' && mayHaveBlankLine(chunk, blank)) &&
      !Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length).includes(RETURN)
    )
  }
  const mayLink = scan.encoding === 'utf-8' && footerLines === 0 && !isUntidy(reading)
  if (
    mayLink &&
    (await linked(staging, blockAt(file, range), {
      name: `${limits.key} ${blank}`,
      fits: isPlain,
    }))
  ) {
    host.countRead(range.end - range.start)
    return
  }
  const chunks = cleanText(
    file.path,
    host.open(file).bytes(range.start, range.end),
    scan,
    reading,
    footerLines,
    range.start,
  )
  limits = newLimits()
  let uncheckedBytes = 0
  // Create exclusively: an existing path could be a hard link to a block.
  writeFileSync(staging.path, '', { flag: 'wx' })
  for await (const chunk of chunks) {
    signal.throwIfAborted()
    limits.check(chunk)
    appendFileSync(staging.path, chunk)
    uncheckedBytes += chunk.length
    if (uncheckedBytes < CHECKED_BYTES) continue
    checkFreeSpace(CHECKED_BYTES, dirname(staging.path), host)
    uncheckedBytes = 0
  }
}

/** The block that has exactly this range. */
function blockAt({ blocks }: ScannedFile, { start, end }: Extent): StoredBlock | undefined {
  let at = 0
  for (const block of blocks) {
    if (at === start && block.bytes === end - start) return block
    at += block.bytes
  }
  return undefined
}

/** Hard-links a local block if its checksums match and all chunks pass `test`. Returns false if it must be copied. */
async function linked(
  { host, path }: Staging,
  block: StoredBlock | undefined,
  test?: { name: string; fits: (chunk: Uint8Array, isFirst: boolean) => boolean },
): Promise<boolean> {
  const { blocks } = host.native
  if (blocks === undefined || block === undefined || block.offset !== undefined) return false
  const verify = async (): Promise<boolean> => {
    let isFirst = true
    for (const chunk of blocks.read(block.blockId)) {
      if (test?.fits(chunk, isFirst) === false) return false
      isFirst = false
      host.free(chunk)
    }
    return true
  }
  try {
    linkSync(blocks.pathOf(block.blockId), path)
    const { ino, mtimeMs, size } = statSync(path)
    const key = [block.blockId, ino, mtimeMs, test?.name, Math.floor(performance.now() / VERIFIED_MS)].join(
      ' ',
    )
    if (size === block.bytes) {
      const isUsable = verdicts.get(key) ?? (await verify())
      verdicts.set(key, isUsable)
      if (isUsable) return true
    }
  } catch {
    // The block is not here or is damaged, the disk has no hard links, or `test` has thrown. The copy finds a
    // good holder, or reports the fault.
  }
  rmSync(path, { force: true })
  return false
}
