/** A way of packing files, known by their first bytes: names of files say little. */
export interface CompressionFormat {
  name: 'gzip' | 'zstd' | 'lz4' | 'xz' | 'bzip2' | 'zip'
  magic: readonly number[]
}

const FORMATS: readonly CompressionFormat[] = [
  { name: 'gzip', magic: [0x1f, 0x8b, 0x08] },
  { name: 'zstd', magic: [0x28, 0xb5, 0x2f, 0xfd] },
  // A frame that decoders pass over may come first: pzstd writes such files.
  ...Array.from({ length: 16 }, (_, i) => ({ name: 'zstd' as const, magic: [0x50 + i, 0x2a, 0x4d, 0x18] })),
  { name: 'lz4', magic: [0x04, 0x22, 0x4d, 0x18] },
  { name: 'xz', magic: [0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00] },
  // A text may well begin with "BZh"; the first digits of pi behind it make sure.
  ...Array.from({ length: 9 }, (_, i) => ({
    name: 'bzip2' as const,
    magic: [0x42, 0x5a, 0x68, 0x31 + i, 0x31, 0x41, 0x59, 0x26, 0x53, 0x59],
  })),
  { name: 'zip', magic: [0x50, 0x4b, 0x03, 0x04] },
]

/** So many of the first bytes tell. */
export const PACKING_HEAD_BYTES = 10

/** Undefined for what is not packed in a way that is known here. */
export function packingOf(head: Uint8Array): CompressionFormat['name'] | undefined {
  return FORMATS.find(({ magic }) => magic.every((byte, at) => head[at] === byte))?.name
}
