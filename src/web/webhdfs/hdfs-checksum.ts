import { createHash, hash } from 'node:crypto'

export interface HdfsChecksum {
  algorithm: string
  /** In hexadecimal digits. */
  bytes: string
  length: number
}

/** HDFS's default `dfs.bytes-per-checksum`. */
const CRC_SPAN_BYTES = 512

/**
 * The checksum that HDFS gives for the same bytes in blocks of this size: the MD5 of the MD5s of each block's CRCs. Hadoop's
 * client takes no other kind over HTTP, and distcp compares it with that of the original.
 */
export async function hdfsChecksum(
  source: AsyncIterable<Uint8Array>,
  blockBytes: number,
): Promise<HdfsChecksum> {
  const digests: Buffer[] = []
  let block = new BlockDigest()
  for await (const chunk of source) {
    for (let at = 0; at < chunk.length;) {
      const piece = chunk.subarray(at, at + blockBytes - block.sizeBytes)
      block.add(piece)
      at += piece.length
      if (block.sizeBytes < blockBytes) continue
      digests.push(block.end())
      block = new BlockDigest()
    }
  }
  if (block.sizeBytes > 0) digests.push(block.end())

  const [spanBytes, kind] = digests.length === 0 ? [0, 'CRC32'] : [CRC_SPAN_BYTES, 'CRC32C']
  const crcsPerBlock = digests.length > 1 ? Math.ceil(blockBytes / CRC_SPAN_BYTES) : 0
  // HDFS digests the whole of a buffer that grows by doubling, with the zeros at its end.
  const padded = Buffer.alloc(16 * 2 ** Math.ceil(Math.log2(Math.max(digests.length, 2))))
  padded.set(Buffer.concat(digests))
  const bytes = hex(spanBytes, 8) + hex(crcsPerBlock, 16) + hash('md5', padded)
  return { algorithm: `MD5-of-${crcsPerBlock}MD5-of-${spanBytes}${kind}`, bytes, length: bytes.length / 2 }
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0')
}

/** The MD5 of the CRCs of one block. */
class BlockDigest {
  sizeBytes = 0
  readonly #md5 = createHash('md5')
  #crc = 0

  add(bytes: Uint8Array): void {
    const crcs = Buffer.allocUnsafe(4 * Math.ceil(bytes.length / CRC_SPAN_BYTES))
    let filled = 0
    for (let at = 0; at < bytes.length;) {
      const end = Math.min(at + CRC_SPAN_BYTES - (this.sizeBytes % CRC_SPAN_BYTES), bytes.length)
      this.#crc = crc32c(bytes, at, end, this.#crc)
      this.sizeBytes += end - at
      at = end
      if (this.sizeBytes % CRC_SPAN_BYTES !== 0) continue
      filled = crcs.writeInt32BE(this.#crc, filled)
      this.#crc = 0
    }
    this.#md5.update(crcs.subarray(0, filled))
  }

  end(): Buffer {
    if (this.sizeBytes % CRC_SPAN_BYTES !== 0) this.#md5.update(hex(this.#crc >>> 0, 8), 'hex')
    return this.#md5.digest()
  }
}

const CASTAGNOLI = 0x82f63b78

/** Slicing-by-4 tables: the remainder of each byte followed by zero to three zero bytes. */
const REMAINDERS = Int32Array.from({ length: 4 * 256 }, (_, index) => {
  let crc = index & 0xff
  for (let bits = 8 * ((index >> 8) + 1); bits > 0; bits--) crc = (crc >>> 1) ^ (-(crc & 1) & CASTAGNOLI)
  return crc
})

/** Node has only the CRC-32 of zlib, which has another polynomial. */
function crc32c(bytes: Uint8Array, start: number, end: number, before: number): number {
  let crc = ~before
  let at = start
  for (; at + 4 <= end; at += 4) {
    crc =
      REMAINDERS[768 + ((crc ^ bytes[at]!) & 0xff)]! ^
      REMAINDERS[512 + (((crc >>> 8) ^ bytes[at + 1]!) & 0xff)]! ^
      REMAINDERS[256 + (((crc >>> 16) ^ bytes[at + 2]!) & 0xff)]! ^
      REMAINDERS[(crc >>> 24) ^ bytes[at + 3]!]!
  }
  for (; at < end; at++) crc = REMAINDERS[(crc ^ bytes[at]!) & 0xff]! ^ (crc >>> 8)
  return ~crc
}
