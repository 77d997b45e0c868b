import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { messageOf } from '../caught-value.ts'
import { ShoalError } from '../errors.ts'
import { isWindows } from '../paths/machine-paths.ts'

/** Creates a folder with a unique name in the system's temporary directory. @throws LOCAL_FILE */
export function makeTemporaryFolder(prefix: string): string {
  try {
    return mkdtempSync(join(tmpdir(), prefix))
  } catch (error) {
    throw temporaryFileError(error)
  }
}

/** Explains a failed write below the system's temporary directory, which may be read-only, full or missing. */
export function temporaryFileError(cause: unknown): ShoalError<'LOCAL_FILE'> {
  const path = tmpdir()
  const reason = messageOf(cause)
  const text = `cannot use temporary files in ${path} (set ${isWindows() ? 'TEMP' : 'TMPDIR'} to a writable directory): ${reason}`
  return new ShoalError('LOCAL_FILE', { path, reason }, text, { cause })
}
