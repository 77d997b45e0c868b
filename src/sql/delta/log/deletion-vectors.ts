import { posix } from 'node:path'
import { badContent } from '../../../base/content/bad-content.ts'
import type { Add, Remove } from './actions.ts'

/** Interprets the descriptors of deletion vectors in the log. */

const Z85 = '0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#'
const UUID_CHARS = 20

export type VectorOwner = Pick<Add, 'path' | 'deletionVector'>

/** Identifies a logical file. With another deletion vector, the same path has other rows. */
export function logicalFileKey(path: string, { deletionVector: vector }: Add | Remove): string {
  return vector ? `${path}\0${vector.storageType}${vector.pathOrInlineDv}@${vector.offset}` : path
}

/**
 * The file that holds an action's vector, relative to the table. Undefined if it has none, or one that is inline or has an
 * absolute path. @throws BAD_CONTENT
 */
export function vectorPath({ path, deletionVector: vector }: VectorOwner): string | undefined {
  if (vector?.storageType !== 'u') return undefined
  const hex = z85Bytes(path, vector.pathOrInlineDv.slice(-UUID_CHARS)).toString('hex')
  const uuid = hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  return posix.join(vector.pathOrInlineDv.slice(0, -UUID_CHARS), vectorFileName(uuid))
}

export function vectorFileName(uuid: string): string {
  return `deletion_vector_${uuid}.bin`
}

/** The inverse of `vectorPath`, for a file in the table's root. Trino refuses a folder whose name is not alphanumeric. */
export function vectorLocation(uuid: string): { storageType: string; pathOrInlineDv: string } {
  const words = uuid.replaceAll('-', '').match(/.{8}/g) ?? []
  const digits = words.flatMap(word =>
    [4, 3, 2, 1, 0].map(
      power => Z85[Math.floor(Number.parseInt(word, 16) / Z85.length ** power) % Z85.length],
    ),
  )
  return { storageType: 'u', pathOrInlineDv: digits.join('') }
}

/** Decodes Z85, in which five characters stand for four bytes. @param path The data file, for the error. */
export function z85Bytes(path: string, text: string): Buffer {
  const bytes = Buffer.alloc(4 * Math.ceil(text.length / 5))
  for (let word = 0; word < bytes.length / 4; word++) {
    const digits = Array.from(text.slice(5 * word, 5 * word + 5).padEnd(5), char => Z85.indexOf(char))
    const value = digits.reduce((sum, digit) => sum * Z85.length + digit)
    if (digits.includes(-1) || value >= 2 ** 32)
      throw badContent(path, 'the Delta log gives it a deletion vector that is not valid Z85')
    bytes.writeUInt32BE(value, 4 * word)
  }
  return bytes
}
