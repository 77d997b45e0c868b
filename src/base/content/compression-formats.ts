/** Formats are detected by their magic bytes, because file extensions are unreliable. */
export interface CompressionFormat {
  name: 'gzip' | 'zstd' | 'lz4' | 'xz' | 'bzip2' | 'zip'
  magic: readonly number[]
}

const FORMATS: readonly CompressionFormat[] = [
  { name: 'gzip', magic: [0x1f, 0x8b, 0x08] },
  { name: 'zstd', magic: [0x28, 0xb5, 0x2f, 0xfd] },
  // A skippable frame may come first, as in files written by pzstd.
  ...Array.from({ length: 16 }, (_, i) => ({ name: 'zstd' as const, magic: [0x50 + i, 0x2a, 0x4d, 0x18] })),
  { name: 'lz4', magic: [0x04, 0x22, 0x4d, 0x18] },
  { name: 'xz', magic: [0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00] },
  // Plain text can start with "BZh", so the block magic (the digits of pi) is matched too.
  ...Array.from({ length: 9 }, (_, i) => ({
    name: 'bzip2' as const,
    magic: [0x42, 0x5a, 0x68, 0x31 + i, 0x31, 0x41, 0x59, 0x26, 0x53, 0x59],
  })),
  { name: 'zip', magic: [0x50, 0x4b, 0x03, 0x04] },
]

/** The number of leading bytes needed to detect the format. */
export const COMPRESSION_MAGIC_BYTES = 10

/** Returns undefined if the bytes match no known format. */
export function detectCompression(head: Uint8Array): CompressionFormat['name'] | undefined {
  return FORMATS.find(({ magic }) => magic.every((byte, at) => head[at] === byte))?.name
}
