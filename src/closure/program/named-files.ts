import { existsSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { orUndefined } from '../../base/fallbacks.ts'
import { realPath } from '../packages/package-files.ts'
import type { OwnModule } from './own-modules.ts'

/** Larger files may be data sets that only the program reads, so they are sent only if `runtimeEnv.files` says so. */
const DATA_FILE_BYTES_MAX = 64 * 1024 * 1024

/** For each part of a path from the project's folder. The dot also stands for `..`, which leads out of the project. */
const SECRET_NAME = /^\.|^id_|key(?!word)|token(?!iz)|account|secret|credential|passw|\.(pem|p12|pfx)$/i
const SECRET_FOLDER = /^\.(shoal|ssh|aws|gnupg)$/
const READABLE_BY_OTHERS = 0o044

/** Files of environment variables hold secrets. */
export function isEnvironmentFile(file: string): boolean {
  return /(^|\.)env(\.|$)/.test(basename(file))
}

/**
 * Whether a file may be sent although `runtimeEnv.files` does not name it. Every program of the mesh can read a bundle.
 * @param from The folder that its path was built from.
 */
export function isSentUnasked(file: string, from: string): boolean {
  const stats = orUndefined(() => statSync(file))
  if (stats?.isFile() !== true || stats.size > DATA_FILE_BYTES_MAX) return false
  if ((stats.mode & READABLE_BY_OTHERS) === 0) return false
  const project = packageAround(from) ?? from
  const isSecret = (root: string, path: string): boolean =>
    isEnvironmentFile(path) ||
    relative(root, path)
      .split(sep)
      .some(part => SECRET_NAME.test(part)) ||
    path.split(sep).some(part => SECRET_FOLDER.test(part))
  return !isSecret(project, file) && !isSecret(realPath(project), realPath(file))
}

function packageAround(folder: string): string | undefined {
  if (existsSync(join(folder, 'package.json'))) return folder
  return dirname(folder) === folder ? undefined : packageAround(dirname(folder))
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
