import { crc32 } from 'node:zlib'
import { collect } from '../../../../../base/transport/body.ts'
import { badContent } from '../../../../../base/content/bad-content.ts'
import type { DeletionVector } from '../../../../plan/fragment.ts'
import type { StoredFile } from '../../../../plan/stored-file.ts'

/** Reads the deletion vectors of Delta Lake: row numbers as a 64-bit Roaring bitmap, in its portable format. */

/** One bit for each of `count` rows from row `first` on, set if it is deleted. The highest bit of a byte comes first. */
export type DeletedRows = (first: number, count: number) => Buffer

export const MAGIC = 1_681_511_377
export const COOKIE = { withoutRuns: 12_346, withRuns: 12_347 } as const
export const CONTAINER_ROWS = 2 ** 16
/** A container with more values is a bitmap, unless it has runs. */
export const ARRAY_VALUES_MAX = 4_096
/** A bitmap with runs has a table of offsets from this many containers on. */
const OFFSETS_FROM = 4

interface Container {
  firstRow: number
  cardinality: number
  kind: 'array' | 'bitmap' | 'runs'
  content: Buffer
}

/** @param path The data file, for errors. @throws BAD_CONTENT, also from the result */
export async function readDeletedRows(
  path: string,
  vector: DeletionVector,
  files: { open(file: StoredFile): { bytes: (start: number, end: number) => AsyncIterable<Uint8Array> } },
): Promise<DeletedRows> {
  const { source, offset, sizeBytes } = vector
  const isInline = source instanceof Uint8Array
  const damaged = (reason: string): Error =>
    badContent(path, `its deletion vector${isInline ? '' : ` in ${source.path}`} cannot be read: ${reason}`)
  // In a file, the vector lies between its size and its checksum.
  const length = sizeBytes + 8
  const stored = Buffer.from(
    isInline ? source : await collect(files.open(source).bytes(offset, offset + length), length),
  )
  const bytes = isInline ? stored : stored.subarray(4, -4)
  if (
    bytes.length !== sizeBytes ||
    (!isInline && (stored.length < length || stored.readUInt32BE() !== sizeBytes))
  )
    throw damaged(`it does not have the ${sizeBytes} bytes that the Delta log says`)
  if (!isInline && stored.readUInt32BE(length - 4) !== crc32(bytes)) throw damaged('its checksum is wrong')
  const containers = containersOf(bytes, damaged)
  if (containers.reduce((sum, { cardinality }) => sum + cardinality, 0) !== vector.cardinality)
    throw damaged(`it does not have the ${vector.cardinality} rows that the Delta log says`)
  return (first, count) => {
    const mask = Buffer.alloc(Math.ceil(count / 8))
    for (const container of containers) {
      const start = container.firstRow - first
      if (start >= count || start + CONTAINER_ROWS <= 0) continue
      const values = valuesOf(container)
      if (
        values.length !== container.cardinality ||
        values.some((value, at) => value <= (values[at - 1] ?? -1))
      )
        throw damaged('a container contradicts its header')
      for (const row of values.map(value => start + value))
        if (row >= 0 && row < count) mask[row >>> 3]! |= 0x80 >> (row & 7)
    }
    return mask
  }
}

export function withoutDeleted<Row>(rows: readonly Row[], mask: Buffer, firstRow: number): Row[] {
  return rows.filter((_, at) => (mask[(firstRow + at) >>> 3]! & (0x80 >> ((firstRow + at) & 7))) === 0)
}

/** The numbers of the rows whose bits are set, in ascending order. */
export function maskedRows(mask: Buffer): number[] {
  const rows: number[] = []
  for (let at = 0; at < mask.length; at++)
    for (let bits = mask[at]!, row = 8 * at; bits !== 0; bits = (bits << 1) & 0xff, row++)
      if (bits >= 0x80) rows.push(row)
  return rows
}

export function maskedCount(mask: Buffer): number {
  let count = 0
  for (let at = 0; at < mask.length; at++) for (let bits = mask[at]!; bits !== 0; bits &= bits - 1) count++
  return count
}

function containersOf(bytes: Buffer, damaged: (reason: string) => Error): Container[] {
  let at = 0
  const take = (length: number): Buffer => {
    if (at + length > bytes.length) throw damaged('it is truncated')
    return bytes.subarray(at, (at += length))
  }
  if (take(4).readUInt32LE() !== MAGIC) throw damaged('its format is unknown')
  const containers: Container[] = []
  for (let bitmaps = take(8).readBigUInt64LE(); bitmaps > 0n; bitmaps--) {
    const high = take(4).readUInt32LE() * 2 ** 32
    const cookie = take(4).readUInt32LE()
    const hasRuns = (cookie & 0xffff) === COOKIE.withRuns
    if (!hasRuns && cookie !== COOKIE.withoutRuns) throw damaged('its format is unknown')
    const count = hasRuns ? (cookie >>> 16) + 1 : take(4).readUInt32LE()
    const runFlags = take(hasRuns ? Math.ceil(count / 8) : 0)
    const headers = take(4 * count)
    if (!hasRuns || count >= OFFSETS_FROM) take(4 * count)
    for (let index = 0; index < count; index++) {
      const firstRow = high + headers.readUInt16LE(4 * index) * CONTAINER_ROWS
      const cardinality = headers.readUInt16LE(4 * index + 2) + 1
      const kind = hasBit(runFlags, index) ? 'runs' : cardinality > ARRAY_VALUES_MAX ? 'bitmap' : 'array'
      const length =
        kind === 'runs' ? 4 * take(2).readUInt16LE() : kind === 'array' ? 2 * cardinality : CONTAINER_ROWS / 8
      containers.push({ firstRow, cardinality, kind, content: take(length) })
    }
  }
  return containers
}

/** Bounded also if runs overlap. */
function valuesOf({ kind, content }: Container): number[] {
  const values: number[] = []
  if (kind === 'bitmap') {
    for (let value = 0; value < CONTAINER_ROWS; value++) if (hasBit(content, value)) values.push(value)
    return values
  }
  for (let at = 0; at < content.length && values.length <= CONTAINER_ROWS; at += kind === 'runs' ? 4 : 2) {
    const start = content.readUInt16LE(at)
    const last = kind === 'runs' ? start + content.readUInt16LE(at + 2) : start
    for (let value = start; value <= last; value++) values.push(value)
  }
  return values
}

function hasBit(bytes: Buffer, index: number): boolean {
  return ((bytes[index >>> 3] ?? 0) & (1 << (index & 7))) !== 0
}
