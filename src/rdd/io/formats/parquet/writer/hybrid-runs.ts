import type { ByteWriter } from 'hyparquet-writer'

/** Parquet's hybrid of run-length encoding and bit packing, for levels and dictionary indexes of up to 24 bits. */

/** Values are packed in groups of this many. A run is at least as long. */
const GROUP = 8

type Values = Uint8Array | Uint32Array

/** Levels are preceded by their size. A column whose highest level is 0 stores none. */
export function writeLevels(out: ByteWriter, levels: Values, highest: number, areAllHighest = false): void {
  if (highest === 0) return
  const at = out.index
  const width = 32 - Math.clz32(highest)
  out.appendUint32(0)
  if (areAllHighest && levels.length >= GROUP) writeRun(out, highest, levels.length, width)
  else writeHybrid(out, levels, width)
  out.view.setUint32(at, out.index - at - 4, true)
}

export function writeHybrid(out: ByteWriter, values: Values, width: number): void {
  let packedFrom = 0
  let at = 0
  while (at < values.length) {
    const value = values[at]!
    let end = at + 1
    while (end < values.length && values[end] === value) end++
    if (end - at < GROUP) at += GROUP
    else {
      writePacked(out, values.subarray(packedFrom, at), width)
      writeRun(out, value, end - at, width)
      packedFrom = at = end
    }
  }
  writePacked(out, values.subarray(packedFrom), width)
}

function writeRun(out: ByteWriter, value: number, count: number, width: number): void {
  out.appendVarInt(2 * count)
  for (let shift = 0; shift < width; shift += 8) out.appendUint8((value >>> shift) & 0xff)
}

/** Zeros fill the last group. */
function writePacked(out: ByteWriter, values: Values, width: number): void {
  const groups = Math.ceil(values.length / GROUP)
  if (groups === 0) return
  out.appendVarInt(2 * groups + 1)
  const sizeBytes = groups * width
  out.ensure(sizeBytes)
  const { view } = out
  const end = out.index + sizeBytes
  let to = out.index
  let pending = 0
  let pendingBits = 0
  for (let at = 0; at < values.length; at++) {
    pending |= values[at]! << pendingBits
    for (pendingBits += width; pendingBits >= 8; pendingBits -= 8, pending >>>= 8)
      view.setUint8(to++, pending)
  }
  for (; to < end; pending = 0) view.setUint8(to++, pending)
  out.index = end
  out.offset += sizeBytes
}
