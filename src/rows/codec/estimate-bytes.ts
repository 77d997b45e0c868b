/** Objects nested deeper count as DEEP_BYTES. */
const DEPTH_MAX = 4
const DEEP_BYTES = 64
/** The number of elements sampled per container. The rest is extrapolated. */
const SAMPLE_MAX = 16
const SLOT_BYTES = 8
const OBJECT_BYTES = 32

/**
 * Estimates the heap size of a value: deterministic, cheap, and within a factor of two for ordinary rows. It drives
 * batch sizes and the memory accounting of tasks.
 */
export function estimateBytes(value: unknown, depth = 0): number {
  if (typeof value === 'string') return 16 + value.length
  if (typeof value === 'bigint') return 32
  if (typeof value !== 'object' || value === null) return SLOT_BYTES
  return depth === DEPTH_MAX ? DEEP_BYTES : estimateObject(value, depth + 1)
}

function estimateObject(value: object, depth: number): number {
  if (Array.isArray(value)) return OBJECT_BYTES + estimateArray(value, depth)
  if (ArrayBuffer.isView(value)) return OBJECT_BYTES + value.byteLength
  if (value instanceof Map) return OBJECT_BYTES + 2 * estimateSome(value.values(), value.size, depth)
  if (value instanceof Set) return OBJECT_BYTES + estimateSome(value, value.size, depth)
  if (value instanceof ArrayBuffer) return OBJECT_BYTES + value.byteLength
  let bytes = OBJECT_BYTES
  for (const part of Object.values(value)) bytes += SLOT_BYTES + estimateBytes(part, depth)
  return bytes
}

function estimateArray(values: readonly unknown[], depth: number): number {
  const seen = Math.min(values.length, SAMPLE_MAX)
  // The loop below reads arrays of all kinds, so V8 would box the numbers in this one for good.
  if ((seen < values.length ? values.slice(0, seen) : values).every(isNumber))
    return 2 * SLOT_BYTES * values.length
  let bytes = 0
  for (let i = 0; i < seen; i++) bytes += SLOT_BYTES + estimateBytes(values[i], depth)
  return Math.ceil((bytes / seen) * values.length)
}

function isNumber(value: unknown): boolean {
  return typeof value === 'number'
}

function estimateSome(values: Iterable<unknown>, total: number, depth: number): number {
  let bytes = 0
  let seen = 0
  for (const value of values) {
    if (seen === SAMPLE_MAX) break
    bytes += SLOT_BYTES + estimateBytes(value, depth)
    seen++
  }
  return seen === 0 ? 0 : Math.ceil((bytes / seen) * total)
}
