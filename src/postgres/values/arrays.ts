import { failure } from '../errors.ts'
import { int32, sized, type BodyReader } from '../wire/encoding.ts'

/** Arrays of one dimension, in PostgreSQL's text and binary formats. */

/** Parses `{1,"a b",NULL}`. */
export function arrayItems(text: string): (string | null)[] {
  const malformed = (): Error => failure('invalidText', 'expected an array of one dimension, such as {1,2}')
  const content = /^\{([^]*)\}$/.exec(text.trim())?.[1]
  if (content === undefined) throw malformed()
  if (content.trim() === '') return []
  const item = /(?: *"(?<quoted>[^"\\]*(?:\\[^][^"\\]*)*)" *|(?<bare>[^{}",\\]+)),/y
  const items: (string | null)[] = []
  for (const list = `${content},`; item.lastIndex < list.length;) {
    const { quoted, bare } = item.exec(list)?.groups ?? {}
    // `trim` would also remove Unicode's spaces, which PostgreSQL keeps.
    const trimmed = bare?.match(/[^\t-\r ](?:[^]*[^\t-\r ])?/)?.[0]
    if (quoted !== undefined) items.push(quoted.replaceAll(/\\([^])/g, '$1'))
    else if (trimmed === undefined) throw malformed()
    else items.push(/^null$/i.test(trimmed) ? null : trimmed)
  }
  return items
}

export function arrayBytes(items: readonly (Buffer | null)[], itemOid: number): Buffer {
  const hasNulls = Number(items.includes(null))
  const header = items.length === 0 ? [0, hasNulls, itemOid] : [1, hasNulls, itemOid, items.length, 1]
  return Buffer.concat([...header.map(int32), ...items.map(sized)])
}

export function binaryItems(reader: BodyReader): (Buffer | null)[] {
  const dimensions = reader.int32()
  // Whether there are nulls, and the OID of the items.
  reader.bytes(8)
  if (dimensions === 0) return []
  if (dimensions !== 1) throw failure('notSupported', 'an array can have only one dimension')
  const length = reader.int32()
  // The lower bound.
  reader.int32()
  const items: (Buffer | null)[] = []
  while (items.length < length) items.push(reader.sized())
  return items
}
