import { ShoalError, type AbortOptions, type FileId } from '../../base/index.ts'
import type { FileServicePorts } from '../file-ports.ts'
import type { BlockStatus } from '../namespace-types.ts'
import type { RangeReader, Slice } from './range-reader.ts'

export type Consistency = 'linearizable' | 'stale'

export interface OpenOptions extends AbortOptions {
  /** First byte; negative counts from the end. @default 0 */
  start?: number | undefined
  /** One past the last byte; past the end means the end. @default the end */
  end?: number | undefined
  /** Read only this partition; `start` and `end` are then relative to it. */
  partition?: number | undefined
  /** NOT_FOUND unless the path still names this version. */
  fileId?: FileId | undefined
  /** `stale` skips the read barrier, and may miss the latest commits. @default 'linearizable' */
  consistency?: Consistency | undefined
}

export interface OpenedFile {
  fileId: FileId
  /** Length of `body`. */
  bytes: number
  /** Where `body` starts in the file, or in the partition when one was asked for. */
  start: number
  /** The size of the whole file. */
  sizeBytes: number
  partitions: number
  body: AsyncGenerator<Uint8Array, void>
}

/** Reads files by their paths. */
export class FileReader {
  readonly #ports: FileServicePorts
  readonly #ranges: RangeReader

  constructor(ports: FileServicePorts, ranges: RangeReader) {
    this.#ranges = ranges
    this.#ports = ports
  }

  /** Looks the file up and streams it. The read completes even if the file is replaced or removed meanwhile. */
  async open(path: string, options: OpenOptions = {}): Promise<OpenedFile> {
    const { consistency = 'linearizable', fileId, partition, signal } = options
    if (consistency === 'linearizable') await this.#ports.readBarrier({ signal })
    const namespace = this.#ports.namespace()
    const status = namespace.stat(path)
    const { partitions = 0 } = status
    const only = partition === undefined ? undefined : namespace.blocksOf(path)[partition]
    const size = only?.sizeBytes ?? status.sizeBytes
    const end = Math.min(options.end ?? size, size)
    const from = options.start ?? 0
    const start = Math.min(from < 0 ? Math.max(size + from, 0) : from, end)
    const base = only?.offset ?? 0
    const range = { start: base + start, end: base + end }
    const blocks = namespace.blocksOf(path, range)
    if (status.fileId === undefined || (fileId !== undefined && fileId !== status.fileId)) {
      throw new ShoalError(
        'NOT_FOUND',
        { path, replaced: true },
        `${path} was replaced by another version; read it again`,
      )
    }
    if (partition !== undefined && only === undefined) {
      throw new ShoalError(
        'NOT_FOUND',
        { path },
        `${path} has ${partitions} partitions, so there is no partition ${partition}`,
      )
    }
    const slices = slicesOf({ path, fileId: status.fileId }, blocks, range)
    return {
      fileId: status.fileId,
      bytes: end - start,
      start,
      sizeBytes: status.sizeBytes,
      partitions,
      body: this.#ranges.readAll(slices, signal === undefined ? {} : { signal }),
    }
  }
}

function slicesOf(
  file: Pick<Slice, 'path' | 'fileId'>,
  blocks: readonly BlockStatus[],
  { start, end }: { start: number; end: number },
): Slice[] {
  const slices: Slice[] = []
  for (const block of blocks) {
    const { offset } = block
    const from = Math.max(start - offset, 0)
    const to = Math.min(end - offset, block.sizeBytes)
    if (from < to) slices.push({ ...file, block, offset, start: from, end: to })
  }
  return slices
}
