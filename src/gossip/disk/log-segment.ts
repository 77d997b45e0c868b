import { open, readFile, unlink, type FileHandle } from 'node:fs/promises'
import path from 'node:path'
import { crc32 } from 'node:zlib'
import { z } from 'zod'
import { pack, pushAll, ShoalError, unpack } from '../../base/index.ts'
import type { OpenFile } from './disk-space.ts'
import { peerId } from '../messages.ts'
import type { RaftEntry } from '../raft/raft-types.ts'

/**
 * One append-only file of log entries: an 8-byte magic, then records
 *
 *   [payload length u32][crc32 u32][term u48][index u48][payload]     (little endian)
 *
 * The sum covers everything but itself. The payload is msgpack: kind, log time, and data or voters.
 */
const MAGIC = Buffer.from('SHOALOG1')
const HEADER_BYTES = 20
/** A longer record is corrupt: the limit on commands is far lower. */
const PAYLOAD_BYTES_MAX = 16 * 1024 * 1024

const SEGMENT_NAME = /^log-(\d{16})$/

const payloadSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('no-op'), timeMs: z.number() }),
  z.object({
    kind: z.literal('config'),
    timeMs: z.number(),
    voters: z.array(peerId),
    settles: z.number().optional(),
  }),
  z.object({ kind: z.literal('command'), timeMs: z.number(), data: z.instanceof(Uint8Array) }),
])

export function segmentName(firstIndex: number): string {
  return `log-${String(firstIndex).padStart(16, '0')}`
}

/** The index of a segment's first entry, or undefined if the name is not a segment's. */
export function segmentFirstIndex(name: string): number | undefined {
  const digits = SEGMENT_NAME.exec(name)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

export function encodeEntry(entry: RaftEntry): Buffer {
  const { term, index, ...payload } = entry
  const body = pack(payload)
  const record = Buffer.allocUnsafe(HEADER_BYTES + body.byteLength)
  record.writeUInt32LE(body.byteLength, 0)
  record.writeUIntLE(term, 8, 6)
  record.writeUIntLE(index, 14, 6)
  record.set(body, HEADER_BYTES)
  record.writeUInt32LE(checksumOf(record), 4)
  return record
}

function checksumOf(record: Buffer): number {
  return crc32(record.subarray(8), crc32(record.subarray(0, 4)))
}

/** The record at `offset`, if it is complete and its checksum matches. */
function recordAt(bytes: Buffer, offset: number): Buffer | undefined {
  if (offset + HEADER_BYTES > bytes.byteLength) return undefined
  const length = bytes.readUInt32LE(offset)
  if (length > PAYLOAD_BYTES_MAX || offset + HEADER_BYTES + length > bytes.byteLength) return undefined
  const record = bytes.subarray(offset, offset + HEADER_BYTES + length)
  return record.readUInt32LE(4) === checksumOf(record) ? record : undefined
}

function decodeRecord(file: string, offset: number, record: Buffer): RaftEntry {
  const parsed = payloadSchema.safeParse(unpack(record.subarray(HEADER_BYTES)))
  if (!parsed.success) throw corrupt(file, offset, 'the entry is of a kind that this version does not know')
  const payload = parsed.data
  const entry = { ...payload, term: record.readUIntLE(8, 6), index: record.readUIntLE(14, 6) }
  // The payload is a view of the whole segment, which would keep it in memory as long as one entry lives.
  return entry.kind === 'command' ? { ...entry, data: Uint8Array.from(entry.data) } : entry
}

/** True when any record with this index or a later one begins anywhere after `offset`. */
function hasRecordAfter(bytes: Buffer, offset: number, index: number): boolean {
  for (let at = offset + 1; at + HEADER_BYTES < bytes.byteLength; at++) {
    const found = bytes.readUIntLE(at + 14, 6)
    // Cheap test first: most offsets give an implausible index, and need no checksum.
    if (found >= index && found < index + PAYLOAD_BYTES_MAX && recordAt(bytes, at) !== undefined) return true
  }
  return false
}

interface SegmentScan {
  entries: RaftEntry[]
  /** Where each entry's record begins. */
  offsets: number[]
  /** Where the valid prefix ends; 0 if the magic is damaged. */
  end: number
  /** The index of an intact entry at `end` that is out of sequence. */
  misplaced?: number
}

/** Decodes the longest valid prefix of a segment. */
export function scanSegment(file: string, bytes: Buffer, firstIndex: number): SegmentScan {
  const scan: SegmentScan = { entries: [], offsets: [], end: 0 }
  if (!bytes.subarray(0, MAGIC.byteLength).equals(MAGIC)) return scan
  scan.end = MAGIC.byteLength
  for (let record = recordAt(bytes, scan.end); record !== undefined; record = recordAt(bytes, scan.end)) {
    const entry = decodeRecord(file, scan.end, record)
    if (entry.index !== firstIndex + scan.entries.length) return { ...scan, misplaced: entry.index }
    scan.entries.push(entry)
    scan.offsets.push(scan.end)
    scan.end += record.byteLength
  }
  return scan
}

/** One file of the log, open for appending: the entries from `firstIndex` on, and where each begins. */
export class LogSegment {
  readonly file: string
  readonly firstIndex: number
  readonly #handle: FileHandle
  /** The file offset of the record for entry `firstIndex + i`. */
  readonly #offsets: number[]
  #sizeBytes: number
  /** Records appended since the last `sync`. */
  #unsynced: Buffer[] = []
  /** A sync has failed, so the kernel may have dropped the dirty pages. */
  #mustRewrite = false

  private constructor(
    file: string,
    firstIndex: number,
    handle: FileHandle,
    offsets: number[],
    sizeBytes: number,
  ) {
    this.file = file
    this.firstIndex = firstIndex
    this.#handle = handle
    this.#offsets = offsets
    this.#sizeBytes = sizeBytes
  }

  /** The caller syncs the directory. */
  static async create(directory: string, firstIndex: number, openFile: OpenFile = open): Promise<LogSegment> {
    const file = path.join(directory, segmentName(firstIndex))
    const handle = await openFile(file, 'ax', 0o600)
    try {
      await handle.appendFile(MAGIC)
    } catch (error) {
      await handle.close()
      await unlink(file)
      throw error
    }
    return new LogSegment(file, firstIndex, handle, [], MAGIC.byteLength)
  }

  /**
   * Loads a segment. A torn record at the end of the last segment is truncated. Any other invalid record was once
   * durable, so it throws LOG_CORRUPT.
   * @param last no segment with entries comes after this one
   */
  static async load(
    directory: string,
    firstIndex: number,
    last: boolean,
    openFile: OpenFile = open,
  ): Promise<{ segment: LogSegment; entries: RaftEntry[] }> {
    const file = path.join(directory, segmentName(firstIndex))
    const bytes = await readFile(file)
    const { entries, offsets, end, misplaced } = scanSegment(file, bytes, firstIndex)
    const expected = firstIndex + entries.length
    if (misplaced !== undefined)
      throw corrupt(file, end, `entry ${misplaced} stands where ${expected} belongs`)
    const handle = await openFile(file, 'a', 0o600)
    try {
      if (end < bytes.byteLength || end === 0) {
        if (!last) throw corrupt(file, end, `entry ${expected} is damaged, and entries follow in later files`)
        if (hasRecordAfter(bytes, end, expected)) {
          throw corrupt(file, end, `entry ${expected} is damaged, and whole entries follow it`)
        }
        await handle.truncate(end)
        if (end === 0) await handle.appendFile(MAGIC)
        await handle.datasync()
      }
    } catch (error) {
      await handle.close()
      throw error
    }
    const sizeBytes = Math.max(end, MAGIC.byteLength)
    return { segment: new LogSegment(file, firstIndex, handle, offsets, sizeBytes), entries }
  }

  get lastIndex(): number {
    return this.firstIndex + this.#offsets.length - 1
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Not durable before `sync`. When it fails, nothing was appended. */
  async append(records: readonly Buffer[]): Promise<void> {
    if (records.length === 0) return
    try {
      await this.#handle.appendFile(records.length === 1 ? records[0]! : Buffer.concat(records))
    } catch (error) {
      // Remove a partial write. Nothing relies on it yet.
      await this.#handle.truncate(this.#sizeBytes)
      throw error
    }
    for (const record of records) {
      this.#offsets.push(this.#sizeBytes)
      this.#sizeBytes += record.byteLength
    }
    pushAll(this.#unsynced, records)
  }

  /**
   * Makes appended records durable. Network file systems and quotas may report a full disk only now. A retry rewrites
   * the records, because a successful fsync after a failed one guarantees nothing about earlier writes.
   */
  async sync(): Promise<void> {
    if (this.#mustRewrite) {
      const bytes = Buffer.concat(this.#unsynced)
      await this.#handle.truncate(this.#sizeBytes - bytes.byteLength)
      await this.#handle.appendFile(bytes)
    }
    this.#mustRewrite = true
    await this.#handle.datasync()
    this.#mustRewrite = false
    this.#unsynced = []
  }

  /** Durably removes this entry and all after it. */
  async truncateFrom(index: number): Promise<void> {
    const at = Math.max(0, index - this.firstIndex)
    this.#sizeBytes = this.#offsets[at] ?? this.#sizeBytes
    this.#offsets.length = Math.min(this.#offsets.length, at)
    await this.#handle.truncate(this.#sizeBytes)
    await this.#handle.datasync()
    this.#unsynced = []
  }

  /** The caller syncs the directory. */
  async remove(): Promise<void> {
    await this.#handle.close()
    await unlink(this.file)
  }

  async close(): Promise<void> {
    await this.#handle.close()
  }
}

export function corrupt(file: string, offset: number, reason: string): ShoalError<'LOG_CORRUPT'> {
  return new ShoalError(
    'LOG_CORRUPT',
    { file, offset, reason },
    `${file} is damaged at byte ${offset}: ${reason}. This peer must not vote with it.`,
  )
}
