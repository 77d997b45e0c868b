import { ShoalError, type AbortOptions } from '../../base/index.ts'
import type { FileServicePorts } from '../file-ports.ts'
import type { GetReply, GetRequest } from '../messages/file-messages.ts'
import type { BlockStatus } from '../namespace-types.ts'
import type { RangeReader, Slice } from './range-reader.ts'

export type OpenOptions = Omit<GetRequest, 'path'> & AbortOptions
export type OpenedFile = GetReply & { body: AsyncGenerator<Uint8Array, void> }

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
