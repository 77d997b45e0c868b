/**
 * Decodes `jsonb`. A container has a header, an entry for each child, and then the children. An object has all its keys
 * before its values.
 */

const WORD_BYTES = 4
/** A header has the number of members in these bits, and an entry has the child's size or end. */
const NUMBER_MASK = 0x0fff_ffff
const IS_SCALAR = 0x1000_0000
const IS_OBJECT = 0x2000_0000
const HAS_END = 0x8000_0000
const KINDS = ['string', 'number', 'false', 'true', 'null', 'container'] as const

export function jsonbText(container: Buffer, numericText: (bytes: Buffer) => string): string {
  const header = container.readUInt32LE()
  const count = header & NUMBER_MASK
  const length = header & IS_OBJECT ? 2 * count : count
  const data = container.subarray(WORD_BYTES * (1 + length))
  let end = 0
  const texts = Array.from({ length }, (_, at) => {
    const entry = container.readUInt32LE(WORD_BYTES * (1 + at))
    const kind = KINDS[(entry >> 28) & 7]!
    const start = end
    end = (entry & HAS_END ? 0 : start) + (entry & NUMBER_MASK)
    if (kind === 'string') return JSON.stringify(data.toString('utf8', start, end))
    const aligned = data.subarray(WORD_BYTES * Math.ceil(start / WORD_BYTES), end)
    if (kind === 'number') return numericText(aligned)
    return kind === 'container' ? jsonbText(aligned, numericText) : kind
  })
  if (header & IS_SCALAR) return texts[0]!
  if (!(header & IS_OBJECT)) return `[${texts.join(', ')}]`
  const members = texts.slice(0, count).map((key, at) => `${key}: ${texts[count + at]!}`)
  return `{${members.join(', ')}}`
}
