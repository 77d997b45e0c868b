import { writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { collect } from '../../../base/transport/body.ts'
import { skipsRows, type Scan, type ScannedFile } from '../../../rdd/plan/fragment.ts'
import { sizeOf } from '../../../rdd/plan/inputs/file-layout.ts'
import { checkFreeSpace } from '../../duckdb/disk-space.ts'
import type { Extent } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'
import type { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import type { Staging } from './staged-files.ts'
import type { StagedSize } from './staged-size.ts'

/**
 * Concatenates small files, because DuckDB's per-file overhead exceeds the cost of parsing a few kilobytes. The result
 * depends only on the files' content, so it is the same for every attempt of a task.
 */

/** Limits of a small file and of a combined input. To locate an error, an input's files are read again one by one. */
export const JOINED = { fileBytes: 64 * 1024, bytes: 2 ** 20, files: 1_024 } as const
const CHECKED_BYTES = 4 * 2 ** 20

export interface Staged extends Staging {
  /** Only for Parquet. Combined files have the schema of the first. */
  footer?: ParquetFooter | undefined
  /** The file has the whole schema and metadata of `footer`, whichever columns are read. */
  keepsFooter?: boolean
  /** Set for a file that was rewritten in batches: its rows, numbered from the start of the original. */
  rows?: Extent
  /** Absent for small files. */
  size?: StagedSize
  /** The mask of `DeletedRows` for the staged row groups of a file with a deletion vector. */
  deleted?: Buffer
  /** Set for small files that were read whole: how many this one consists of. */
  joinedFiles?: number
  /** Set for combined files, of which `file` is the first. Stages each of them separately. */
  split?: () => Promise<Staging[]>
}

export type Unstaged = Omit<Staging, 'path'>

/** A small file in memory. */
export interface Part {
  /** The bytes to stage if the file is not combined. */
  content: Buffer
  /** Adjacent files with equal values are combined. Undefined prevents combining. */
  common: Buffer | undefined
  footer?: ParquetFooter
}

/** How the files of one format are joined. */
export interface Joiner<P extends Part> {
  /** Undefined if the file must be staged separately. */
  partOf(file: Unstaged, stored: Uint8Array): Promise<P | undefined>
  join(parts: readonly P[]): Uint8Array[]
}

export interface Stager {
  newPath(): string
  /** Stages one file separately, like a large file. */
  alone(file: Unstaged): Promise<Staged>
}

/** Whether the range is in a small file of a multi-file scan. For text it must cover the whole file. */
export function isSmall({ files, format }: Scan, file: ScannedFile, { start, end }: Extent): boolean {
  // A deletion vector numbers the rows of one file.
  if (skipsRows(file)) return false
  const sizeBytes = sizeOf(file.blocks)
  return (
    files.length > 1 && sizeBytes <= JOINED.fileBytes && (format === 'parquet' || end - start === sizeBytes)
  )
}

/** @param files Small ones with the same reading. Their rows keep their order. */
export async function stageJoined<P extends Part>(
  files: readonly Unstaged[],
  joiner: Joiner<P>,
  stager: Stager,
): Promise<Staged[]> {
  const staged: Staged[] = []
  let open: { files: Unstaged[]; parts: P[]; bytes: number } = { files: [], parts: [], bytes: 0 }
  let uncheckedBytes = 0
  const close = (): void => {
    const { files: joined, parts, bytes } = open
    if (joined.length === 0) return
    open = { files: [], parts: [], bytes: 0 }
    const staging = joinedStaging(joined, stager.newPath(), parts[0]!.footer, stager)
    const content = parts.length === 1 ? parts[0]!.content : Buffer.concat(joiner.join(parts))
    writeFileSync(staging.path, content, { flag: 'wx' })
    staged.push(staging)
    uncheckedBytes += bytes
    if (uncheckedBytes < CHECKED_BYTES) return
    checkFreeSpace(CHECKED_BYTES, dirname(staging.path), staging.host)
    uncheckedBytes = 0
  }
  const batch = files[0]?.host.readSmall?.(files.map(({ file }) => file))?.[Symbol.asyncIterator]()
  await using _batch = { [Symbol.asyncDispose]: async () => void (await batch?.return?.()) }
  for (const each of files) {
    const { host, file, signal } = each
    signal.throwIfAborted()
    const source = host.open(file)
    const read: Uint8Array | undefined = (await batch?.next())?.value
    const stored = read ?? (await collect(source.bytes(0, source.sizeBytes), JOINED.fileBytes))
    const part = await joiner.partOf(each, stored)
    const isFull = open.bytes >= JOINED.bytes || open.files.length >= JOINED.files
    if (isFull || part?.common === undefined || open.parts[0]?.common?.equals(part.common) !== true) close()
    if (part === undefined) {
      staged.push(await stager.alone(each))
      continue
    }
    open.files.push(each)
    open.parts.push(part)
    open.bytes += part.content.length
  }
  close()
  return staged
}

/** Describes the local file that these small files have become. */
export function joinedStaging(
  files: readonly Unstaged[],
  path: string,
  footer: ParquetFooter | undefined,
  stager: Stager,
): Staged {
  const staging = { ...files[0]!, path, footer, keepsFooter: true, joinedFiles: files.length }
  return files.length === 1 ? staging : { ...staging, split: splitting(files, stager) }
}

function splitting(files: readonly Unstaged[], stager: Stager): () => Promise<Staging[]> {
  const apart: Staging[] = []
  return async () => {
    for (const file of files.slice(apart.length)) apart.push(await stager.alone(file))
    return apart
  }
}
