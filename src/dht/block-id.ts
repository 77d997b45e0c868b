import { asBlockId, asFileId, hexDigits, type BlockId, type FileId, type Random } from '../base/index.ts'

/** A parsed block id: block `index` of file `fileId`, as written by the attempt `writeId`. */
export interface BlockName {
  fileId: FileId
  index: number
  /** 1–16 hexadecimal digits, new for each attempt to write, so that two attempts never share a file on disk. */
  writeId: string
}

export const FILE_ID_PATTERN = /^[0-9a-f]{32}$/
/** Also prevents path traversal: a block id has no dot and no slash. */
export const BLOCK_ID_PATTERN = /^([0-9a-f]{32})-(0|[1-9][0-9]{0,7})-([0-9a-f]{1,16})$/

export function newFileId(random: Random): FileId {
  return asFileId(hexDigits(random, 4))
}

export function blockIdOf(fileId: FileId, index: number, writeId: string): BlockId {
  return asBlockId(`${fileId}-${index}-${writeId}`)
}

/** Undefined if the text is not a block id. */
export function parseBlockId(text: string): BlockName | undefined {
  const match = BLOCK_ID_PATTERN.exec(text)
  if (match === null) return undefined
  return { fileId: asFileId(match[1]!), index: Number(match[2]), writeId: match[3]! }
}

/** Write ids of this length are log indices. The random ones of leased writes have eight digits. */
const UNLEASED_DIGITS = 12

/** Names the only block of a file that is written without a lease, by a peer that has applied the log up to this index. */
export function unleasedBlockId(fileId: FileId, logIndex: number): BlockId {
  return blockIdOf(fileId, 0, logIndex.toString(16).padStart(UNLEASED_DIGITS, '0'))
}

/** The log index in the name of a block that was written without a lease. Undefined for other blocks. */
export function unleasedIndexOf(blockId: BlockId): number | undefined {
  const writeId = parseBlockId(blockId)?.writeId
  return writeId?.length === UNLEASED_DIGITS ? Number.parseInt(writeId, 16) : undefined
}

/** Write ids of appends: the log index of the lease, and a random part. */
const LEASE_DIGITS = 10
const APPEND_DIGITS = 16

export function appendWriteId(lease: number, random: Random): string {
  return (lease.toString(16).padStart(LEASE_DIGITS, '0') + hexDigits(random, 1)).slice(0, APPEND_DIGITS)
}

/** The lease in a write id that `appendWriteId` has made. */
export function appendLeaseOf(writeId: string): number | undefined {
  return writeId.length === APPEND_DIGITS ? Number.parseInt(writeId.slice(0, LEASE_DIGITS), 16) : undefined
}

const SPAN_DIGITS = 14
const INDEX_LIMIT = 100_000_000

/**
 * Names a byte range of a file in the form of a block id, for the plans of jobs. No disk has such a block.
 * The offset stands for the write id, and the length, as far as it fits, for the index.
 */
export function spanId(fileId: FileId, offset: number, bytes: number): BlockId {
  return blockIdOf(fileId, bytes % INDEX_LIMIT, offset.toString(16).padStart(SPAN_DIGITS, '0'))
}

/** Undefined for the id of a stored block. */
export function spanOf(blockId: string): { fileId: FileId; offset: number; middle: number } | undefined {
  const name = parseBlockId(blockId)
  if (name?.writeId.length !== SPAN_DIGITS) return undefined
  const offset = Number.parseInt(name.writeId, 16)
  return { fileId: name.fileId, offset, middle: offset + Math.floor(name.index / 2) }
}
