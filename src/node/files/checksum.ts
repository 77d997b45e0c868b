import { createHash } from 'node:crypto'
import type { FileClient, Located, ReadOptions } from '../../dht/index.ts'

type OnBytes = (bytes: number) => void

/** The result of `fs.checksum`. */
export interface FileChecksum {
  /** The path of the file. */
  path: string
  /** The hash function. */
  algorithm: 'SHA-256'
  /** The hash as 64 hexadecimal digits. It does not depend on the partitioning. */
  value: string
  /** The size of the file. */
  sizeBytes: number
}

/** Computes the SHA-256 of a file's content. The log has it for a file of one block; a larger file is read in full. */
export async function checksumOf(
  files: Pick<FileClient, 'locate' | 'get'>,
  path: string,
  options: ReadOptions & { onBytes?: OnBytes } = {},
  located?: Located,
): Promise<FileChecksum> {
  const { onBytes, ...reading } = options
  const { fileId, sizeBytes, partitions: blocks } = located ?? (await files.locate(path, reading))
  const [only] = blocks
  if (only !== undefined && blocks.length === 1) {
    onBytes?.(sizeBytes)
    return { path, algorithm: 'SHA-256', value: only.sha256, sizeBytes }
  }
  const value = await sha256Of(files.get(path, { ...reading, fileId, end: sizeBytes }), onBytes)
  return { path, algorithm: 'SHA-256', value, sizeBytes }
}

export async function sha256Of(chunks: AsyncIterable<Uint8Array>, onBytes?: OnBytes): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) {
    hash.update(chunk)
    onBytes?.(chunk.length)
  }
  return hash.digest('hex')
}
