import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { chmod, chown, link, readFile, realpath, rename, rm, stat, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { messageOf } from '../../base/caught-value.ts'
import { ShoalError, syncDirectory } from '../../base/index.ts'

/** Bytes of a key or seed; the file holds them in hexadecimal. */
export const SECRET_BYTES = 32

/** Errors of file systems without hard links: FAT, some network drives, some folders shared with a virtual machine. */
const NO_LINKS = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK']

/**
 * Atomically and durably creates a file that only its owner may read. The directory must exist.
 * @returns false if the file exists, leaving it unchanged
 * @throws DATA_DIR_INVALID if it cannot be written
 */
export async function createSecretFile(
  path: string,
  secret: Uint8Array,
  linkFile: typeof link = link,
): Promise<boolean> {
  const directory = dirname(path)
  const draft = draftOf(path)
  try {
    await writeFile(draft, `${secret.toHex()}\n`, {
      flag: 'wx',
      mode: 0o600,
      flush: true,
    })
    try {
      // Unlike a rename, a link never replaces a key that another process has just created.
      await linkFile(draft, path)
    } catch (error) {
      if (isErrno(error, 'EEXIST')) return false
      if (!NO_LINKS.some(code => isErrno(error, code))) throw error
      if (existsSync(path)) return false
      await rename(draft, path)
    } finally {
      await rm(draft, { force: true })
    }
    await syncDirectory(directory)
    return true
  } catch (error) {
    throw invalid(directory, `cannot write ${basename(path)}: ${textOf(error)}`, error)
  }
}

/**
 * Atomically and durably replaces a file with one line, preserving its mode, its owner and symbolic links to it.
 * @throws LOCAL_FILE
 */
export async function replaceSecretFile(path: string, line: string): Promise<void> {
  const target = await realpath(path).catch(() => path)
  const before = await stat(target).catch(() => undefined)
  const draft = draftOf(target)
  try {
    await writeFile(draft, `${line}\n`, { flag: 'wx', mode: 0o600, flush: true })
    // Some file systems refuse to change owners and modes, and give all files the same.
    const made = await stat(draft)
    const { uid, gid, mode } = before ?? made
    if (uid !== made.uid || gid !== made.gid) await chown(draft, uid, gid)
    if (mode !== made.mode) await chmod(draft, mode)
    await rename(draft, target)
    await syncDirectory(dirname(target))
  } catch (error) {
    await rm(draft, { force: true }).catch(() => {})
    const reason = textOf(error)
    throw new ShoalError('LOCAL_FILE', { path, reason }, `cannot replace ${path}: ${reason}`, {
      cause: error,
    })
  }
}

function draftOf(path: string): string {
  return join(dirname(path), `.${basename(path)}.${randomBytes(6).toString('hex')}`)
}

/** @returns undefined when there is no such file. @throws DATA_DIR_INVALID when it holds anything but 64 hexadecimal digits. */
export async function readSecretFile(path: string): Promise<Uint8Array | undefined> {
  let text: string
  try {
    text = await readFile(path, 'utf8')
  } catch (error) {
    if (isErrno(error, 'ENOENT')) return undefined
    throw invalid(dirname(path), `cannot read ${basename(path)}: ${textOf(error)}`, error)
  }
  const digits = text.trim()
  if (/^[0-9a-f]{64}$/.test(digits)) return Buffer.from(digits, 'hex')
  throw invalid(
    dirname(path),
    `${basename(path)} does not hold ${SECRET_BYTES * 2} hexadecimal digits`,
    undefined,
  )
}

export function isErrno(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code
}

export function textOf(error: unknown): string {
  return messageOf(error)
}

function invalid(directory: string, reason: string, cause: unknown): ShoalError {
  return new ShoalError('DATA_DIR_INVALID', { directory, reason }, `data directory ${directory}: ${reason}`, {
    cause,
  })
}
