import * as fc from 'fast-check'
import { below, pick, type Random } from '../../src/base/random.ts'

/** Input generators for the fuzz targets. The seed determines all output. */

/** Samples one value from a fast-check arbitrary. */
export async function drawn<T>(random: Random, arbitrary: fc.Arbitrary<T>): Promise<T> {
  const [value] = await fc.sample(arbitrary, { seed: below(random, 2 ** 31), numRuns: 1 })
  return value!
}

export function textOf(random: Random, units: readonly string[], lengthMax: number): string {
  return Array.from({ length: below(random, lengthMax + 1) }, () => units[below(random, units.length)]).join(
    '',
  )
}

/** Splits the bytes into chunks of random length, as disks and networks do. */
export function inChunks(random: Random, bytes: Uint8Array): Uint8Array[] {
  const longest = 1 + below(random, random.next() < 0.5 ? 4 : 200)
  const chunks: Uint8Array[] = []
  for (let at = 0; at < bytes.length;) {
    const end = at + 1 + below(random, longest)
    chunks.push(bytes.subarray(at, end))
    at = end
  }
  return chunks
}

/** Boundary values for length, sign and type bytes. */
const TURNING = [0, 1, 0x7f, 0x80, 0xbf, 0xc0, 0xdf, 0xff]

/** Corrupts up to four places by changing, deleting or repeating bytes, or by truncating. */
export function damaged(random: Random, given: Uint8Array): Uint8Array {
  let bytes = Buffer.from(given)
  for (let times = 1 + below(random, 4); times > 0 && bytes.length > 0; times--) {
    const at = below(random, bytes.length)
    const end = Math.min(bytes.length, at + 1 + below(random, 8))
    switch (below(random, 5)) {
      case 0:
        bytes[at] = below(random, 256)
        break
      case 1:
        bytes[at] = TURNING[below(random, TURNING.length)]!
        break
      case 2:
        bytes = Buffer.concat([bytes.subarray(0, at), bytes.subarray(end)])
        break
      case 3:
        bytes = Buffer.concat([bytes.subarray(0, end), bytes.subarray(at)])
        break
      default:
        bytes = bytes.subarray(0, at)
    }
  }
  return new Uint8Array(bytes)
}

/** Mutates one nested value: replaces it, deletes it, or overwrites it with a sibling. */
export function strange(random: Random, value: unknown, replacements: readonly unknown[]): unknown {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array || below(random, 12) === 0)
    return pick(random, replacements)
  const entries = Object.entries(value)
  const at = below(random, entries.length)
  const [name, chosen] = entries[at] ?? []
  if (name === undefined) return pick(random, replacements)
  const changed =
    below(random, 10) === 0
      ? entries[below(random, entries.length)]![1]
      : strange(random, chosen, replacements)
  if (Array.isArray(value)) return value.with(at, changed)
  const { [name]: _left, ...rest } = value as Record<string, unknown>
  return below(random, 10) === 0 ? rest : { ...value, [name]: changed }
}
