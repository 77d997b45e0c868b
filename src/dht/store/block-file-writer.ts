import { constants } from 'node:fs'
import { ShoalError, untilAborted, type BlockId } from '../../base/index.ts'
import { CHECKSUMS_SUFFIX, corruptReplica, encodeChecksums, type BlockChecksums } from './block-file.ts'
import type { BlockWriteOptions } from './block-store.ts'
import { writeAll, type StoreDisk } from './store-disk.ts'
import { WRITE_THROUGH, type OpenFlags, type StoreFile } from './store-fs.ts'
import { DeferredChecksums } from './stream-checksums.ts'

export interface BlockFileOptions {
  expect: BlockWriteOptions['expect']
  sizeBytesMax: number
  signal: AbortSignal
}

/** Bytes gathered before they are written: few system calls, and at most twice this per writer in memory. */
const WRITE_BYTES = 2 ** 20
/** Bytes written between checks of the free space. */
const SPACE_CHECK_BYTES = 16 * 2 ** 20

/** Writes and syncs a new data file at `path` and its checksum file. On failure the caller removes them. */
export async function writeBlockFiles(
  disk: StoreDisk,
  blockId: BlockId,
  path: string,
  source: AsyncIterable<Uint8Array>,
  options: BlockFileOptions,
): Promise<BlockChecksums> {
  await disk.do('start', blockId, () => disk.checkSpace(options.expect?.sizeBytes ?? 0))
  await using files = new AsyncDisposableStack()
  const create = async (name: string, flags: OpenFlags): Promise<StoreFile> =>
    files.adopt(await disk.do('create', blockId, () => disk.fs.open(name, flags)), file =>
      file.close().catch(() => undefined),
    )
  const complete = (file: StoreFile, rest: Uint8Array[]): Promise<void> =>
    disk.do('write', blockId, async () => {
      await writeAll(file, rest)
      await file.datasync()
    })
  let large: StoreFile | undefined
  const { checksums, rest } = await fill(disk, blockId, source, options, async batch => {
    const file = (large ??= await create(path, 'wx'))
    await disk.do('write', blockId, () => writeAll(file, batch))
  })
  check(blockId, disk.peer, checksums, options.expect)
  const completing = [
    async () => complete(large ?? (await create(path, WRITE_THROUGH)), rest),
    async () => complete(await create(path + CHECKSUMS_SUFFIX, WRITE_THROUGH), [encodeChecksums(checksums)]),
  ].map(start => start())
  // A file must not be closed during a write.
  await Promise.allSettled(completing)
  await Promise.all(completing)
  return checksums
}

/** Like `writeBlockFiles`, but moves the existing data file `draft` to `path`. */
export async function adoptBlockFiles(
  disk: StoreDisk,
  blockId: BlockId,
  path: string,
  draft: string,
  checksums: BlockChecksums,
): Promise<BlockChecksums> {
  const { fs } = disk
  await disk.do('adopt', blockId, async () => {
    await disk.checkSpace(0)
    await fs.rename(draft, path)
    // Some systems sync only what is open for writing.
    await using data = await fs.open(path, constants.O_RDWR)
    await data.datasync()
    const { size } = await fs.stat(path)
    check(blockId, disk.peer, { ...checksums, sizeBytes: size }, checksums)
    await using sums = await fs.open(path + CHECKSUMS_SUFFIX, WRITE_THROUGH)
    await writeAll(sums, [encodeChecksums(checksums)])
    await sums.datasync()
  })
  return checksums
}

/** Writes each full batch while the next is gathered and hashed. @returns the checksums and the unwritten rest */
async function fill(
  disk: StoreDisk,
  blockId: BlockId,
  source: AsyncIterable<Uint8Array>,
  { sizeBytesMax, signal }: BlockFileOptions,
  write: (batch: Uint8Array[]) => Promise<void>,
): Promise<{ checksums: BlockChecksums; rest: Uint8Array[] }> {
  using sums = new DeferredChecksums({ withCrcs: true })
  let batch: Uint8Array[] = []
  let batchBytes = 0
  let spaceCheckedAt = 0
  let inFlight: Promise<unknown> = Promise.resolve()
  const flush = async (): Promise<void> => {
    await inFlight
    const full = batch
    batch = []
    batchBytes = 0
    inFlight = write(full)
    // Awaited by the next flush; until then a rejection must not count as unhandled.
    inFlight.catch(() => undefined)
  }
  try {
    for await (const chunk of untilAborted(source, signal)) {
      if (chunk.length === 0) continue
      if (sums.sizeBytes + chunk.length > sizeBytesMax) {
        throw new ShoalError('TOO_LARGE', {
          what: `block ${blockId}`,
          bytes: sums.sizeBytes + chunk.length,
          limitBytes: sizeBytesMax,
        })
      }
      sums.push(chunk)
      batch.push(chunk)
      batchBytes += chunk.length
      if (batchBytes < WRITE_BYTES) continue
      await flush()
      await sums.drain()
      if (sums.sizeBytes - spaceCheckedAt < SPACE_CHECK_BYTES) continue
      spaceCheckedAt = sums.sizeBytes
      await disk.do('write', blockId, () => disk.checkSpace(0))
    }
    signal.throwIfAborted()
  } finally {
    // The file must not be closed during a write.
    await inFlight.catch(() => undefined)
  }
  await inFlight
  return { checksums: await sums.finish(), rest: batch }
}

function check(
  blockId: BlockId,
  peer: string,
  found: BlockChecksums,
  expect: BlockWriteOptions['expect'],
): void {
  if (expect?.sizeBytes !== undefined && expect.sizeBytes !== found.sizeBytes) {
    throw corruptReplica(blockId, peer, `${found.sizeBytes} bytes came instead of ${expect.sizeBytes}`)
  }
  if (expect?.sha256 !== undefined && expect.sha256 !== found.sha256) {
    throw corruptReplica(blockId, peer, 'the bytes that came have another SHA-256')
  }
}
