import { statSync } from 'node:fs'
import { basename, dirname, resolve, sep } from 'node:path'
import { orUndefined } from '../../base/fallbacks.ts'
import { realPath } from '../packages/package-files.ts'
import type { OwnModule } from './own-modules.ts'

/** Larger files may be data sets that only the program reads, so they are sent only if `runtimeEnv.files` says so. */
const DATA_FILE_BYTES_MAX = 64 * 1024 * 1024

const SECRET_NAME = /^\.|^id_|(^|[._-])key$|mesh\.key|secret|credential|password|\.(pem|p12|pfx)$/i
const SECRET_FOLDER = /^\.(shoal|ssh|aws|gnupg)$/

/** Files of environment variables hold secrets. */
export function isEnvironmentFile(file: string): boolean {
  return /(^|\.)env(\.|$)/.test(basename(file))
}

/** Whether a file may be sent although `runtimeEnv.files` does not name it. Every program of the mesh can read a bundle. */
export function isSentUnasked(file: string): boolean {
  if ((sizeOf(file) ?? Infinity) > DATA_FILE_BYTES_MAX) return false
  const isSecret = (path: string): boolean =>
    isEnvironmentFile(path) ||
    SECRET_NAME.test(basename(path)) ||
    path.split(sep).some(part => SECRET_FOLDER.test(part))
  return !isSecret(file) && !isSecret(realPath(file))
}

/** Equal in two processes only if they see the same file or folder, and not a copy. Undefined if there is none. */
export function fileIdentity(path: string): string | undefined {
  const stats = orUndefined(() => statSync(path, { bigint: true }))
  return stats && `${stats.ino} ${stats.birthtimeNs}`
}

/** The data files that a module names relative to its own folder, and warnings about those that are too large to send. */
export function namedFiles(module: OwnModule): { files: string[]; warnings: string[] } {
  const files: string[] = []
  const warnings: string[] = []
  for (const file of module.syntax.files.map(path => resolve(dirname(module.file), path))) {
    const bytes = isEnvironmentFile(file) ? undefined : sizeOf(file)
    if (bytes === undefined) continue
    if (bytes <= DATA_FILE_BYTES_MAX) files.push(file)
    else
      warnings.push(
        `${basename(module.file)} names ${file}, which has more than ${DATA_FILE_BYTES_MAX} bytes; if tasks read it, name it in runtimeEnv.files`,
      )
  }
  return { files, warnings }
}

/** Undefined unless the path is a file. */
export function sizeOf(file: string): number | undefined {
  const stats = orUndefined(() => statSync(file))
  return stats?.isFile() === true ? stats.size : undefined
}
