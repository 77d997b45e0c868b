import { invalidPath } from '../base/index.ts'

/** The name limit of most file systems, so that files can be copied to them. */
export const NAME_BYTES_MAX = 255
/** Bytes of a whole path, PATH_MAX of Linux. */
export const PATH_BYTES_MAX = 4096
/** `rm` moves entries here, under their log time and original path: `/.trash/1760000000000/books/a.txt`. */
export const TRASH_NAME = '.trash'

/**
 * Splits an absolute path into names; none for the root. Doubled and trailing slashes and `.` are dropped. There is no
 * Unicode normalisation: two spellings are two files, as on Linux.
 * Throws INVALID_PATH for relative paths, `..` (the caller must resolve it), NUL, lone surrogates (they have no UTF-8
 * form, so peers would disagree), and names or paths that are too long.
 */
export function pathNames(path: string): string[] {
  if (!path.startsWith('/')) throw invalidPath(path, 'it must be absolute: start it with /')
  if (path.includes('\0')) throw invalidPath(path, 'it contains a NUL character')
  if (!path.isWellFormed()) throw invalidPath(path, 'it contains half of a surrogate pair')
  const names: string[] = []
  let bytes = 0
  for (const name of path.split('/')) {
    if (name === '' || name === '.') continue
    if (name === '..') throw invalidPath(path, 'it contains ..; give the path without it')
    const nameBytes = Buffer.byteLength(name)
    if (nameBytes > NAME_BYTES_MAX) {
      throw invalidPath(path, `a name in it has ${nameBytes} bytes, more than ${NAME_BYTES_MAX}`)
    }
    bytes += nameBytes + 1
    names.push(name)
  }
  if (bytes > PATH_BYTES_MAX) throw invalidPath(path, `it has ${bytes} bytes, more than ${PATH_BYTES_MAX}`)
  return names
}

/** The canonical form of a path: `/a/b`, or `/` for the root. Throws INVALID_PATH. */
export function normalisePath(path: string): string {
  return joinNames(pathNames(path))
}

export function joinNames(names: readonly string[]): string {
  return `/${names.join('/')}`
}

/** The UTF-8 length of a canonical path; 0 for the root. */
export function pathBytes(path: string): number {
  return path === '/' ? 0 : Buffer.byteLength(path)
}

export { invalidPath }
