import { statSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { orUndefined } from '../../base/fallbacks.ts'
import type { OwnModule } from './own-modules.ts'

/** Larger files may be data sets that only the program reads, so they are sent only if `runtimeEnv.files` says so. */
const DATA_FILE_BYTES_MAX = 64 * 1024 * 1024

/** Files of environment variables hold secrets. */
export function isEnvironmentFile(file: string): boolean {
  return /(^|\.)env(\.|$)/.test(basename(file))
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
