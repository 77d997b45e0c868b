import { crc32 } from 'node:zlib'
import { asBlockId, type BlockId } from '../../base/index.ts'
import { BLOCK_ID_PATTERN } from '../block-id.ts'
import { chunksAgree, decodeChecksums, type BlockChecksums } from './block-file.ts'

/**
 * A pack is one file for many small blocks, and never changes. Little endian: magic "SHLP" · version u16 · 0 u16 · bytes of
 * the index u32 · index · CRC-32 u32 of all before · records.
 *
 * The index has for each record: size of its block u32 · length of the block's id u8 · the id. A record is the block's checksums,
 * as in a checksum file, and then its data.
 */
export interface PackEntry {
  blockId: BlockId
  sizeBytes: number
}

export const PACK_PREFIX_BYTES = 12

const MAGIC = 0x504c4853 // "SHLP" as a little-endian u32
const VERSION = 1
/** A block in a pack has one chunk. */
const CHECKSUMS_BYTES = 60
const HEAD_BYTES_MAX = 2 ** 20

export function recordBytes({ sizeBytes }: PackEntry): number {
  return CHECKSUMS_BYTES + sizeBytes
}

/** Encodes everything before the records. */
export function encodePackHead(entries: readonly PackEntry[]): Uint8Array {
  const indexBytes = entries.reduce((sum, { blockId }) => sum + 5 + blockId.length, 0)
  const bytes = Buffer.alloc(PACK_PREFIX_BYTES + indexBytes + 4)
  bytes.writeUInt32LE(MAGIC, 0)
  bytes.writeUInt16LE(VERSION, 4)
  let at = bytes.writeUInt32LE(indexBytes, 8)
  for (const { blockId, sizeBytes } of entries) {
    at = bytes.writeUInt8(blockId.length, bytes.writeUInt32LE(sizeBytes, at))
    at += bytes.write(blockId, at, 'latin1')
  }
  bytes.writeUInt32LE(crc32(bytes.subarray(0, at)), at)
  return bytes
}

/** The length of the head that starts with `prefix`; undefined if that is corrupt. */
export function packHeadBytes(prefix: Buffer): number | undefined {
  if (prefix.length < PACK_PREFIX_BYTES || prefix.readUInt32LE(0) !== MAGIC) return undefined
  const headBytes = PACK_PREFIX_BYTES + prefix.readUInt32LE(8) + 4
  return headBytes <= HEAD_BYTES_MAX ? headBytes : undefined
}

/** Undefined when the head is damaged. @throws Error when it is intact and of another version */
export function decodePackHead(head: Buffer): PackEntry[] | undefined {
  const end = head.length - 4
  if (packHeadBytes(head) !== head.length || crc32(head.subarray(0, end)) !== head.readUInt32LE(end))
    return undefined
  const version = head.readUInt16LE(4)
  if (version !== VERSION) throw new Error(`a pack has version ${version}: a newer Shoal wrote it`)
  const entries: PackEntry[] = []
  for (let at = PACK_PREFIX_BYTES; at + 5 <= end;) {
    const next = at + 5 + head.readUInt8(at + 4)
    const id = head.toString('latin1', at + 5, next)
    if (!BLOCK_ID_PATTERN.test(id)) return undefined
    entries.push({ blockId: asBlockId(id), sizeBytes: head.readUInt32LE(at) })
    at = next
  }
  return entries
}

export interface PackRecord {
  checksums: BlockChecksums
  bytes: Uint8Array
}

/** Undefined when the record is cut short or differs from its checksums. */
export function decodeRecord(record: Uint8Array): PackRecord | undefined {
  const checksums = decodeChecksums(record.subarray(0, CHECKSUMS_BYTES))
  const bytes = record.subarray(CHECKSUMS_BYTES)
  if (checksums?.sizeBytes !== bytes.length || !chunksAgree(checksums, bytes, 0)) return undefined
  return { checksums, bytes }
}
