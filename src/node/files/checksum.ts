import { createHash } from 'node:crypto'
import type { FileClient, ReadOptions } from '../../dht/index.ts'

export interface FileChecksum {
  path: string
  algorithm: 'SHA-256'
  /** 64 hexadecimal digits over the bytes of the file, the same as `sha256sum` gives. */
  value: string
  sizeBytes: number
}

/**
 * Computes a checksum of the content, independent of partitioning, replication and name. The log stores it for a
 * single-partition file. A larger file is read in full.
 */
export async function checksumOf(
  files: Pick<FileClient, 'locate' | 'get'>,
  path: string,
  options: ReadOptions & { onBytes?: (bytes: number) => void } = {},
): Promise<FileChecksum> {
  const { onBytes, ...reading } = options
  const { fileId, sizeBytes, partitions } = await files.locate(path, reading)
  const [only] = partitions
  if (only !== undefined && partitions.length === 1) {
    onBytes?.(sizeBytes)
    return { path, algorithm: 'SHA-256', value: only.sha256, sizeBytes }
  }
  const hash = createHash('sha256')
  for await (const chunk of files.get(path, { ...reading, fileId, end: sizeBytes })) {
    hash.update(chunk)
    onBytes?.(chunk.length)
  }
  return { path, algorithm: 'SHA-256', value: hash.digest('hex'), sizeBytes }
}
