import { existsSync } from 'node:fs'
import { extname, join, relative, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { ShoalError } from '../base/errors.ts'

/**
 * Shoal's own modules are never shipped: plans refer to them by path, and each worker loads its own. Plans outlive upgrades, so
 * `index` must always mean `'shoal'`. The package exports nothing else, so other paths come only from imports of internal files.
 */

const SOURCES = fileURLToPath(new URL('../', import.meta.url))
export const LIBRARY_ROOT = join(SOURCES, '..')
const BIN = join(LIBRARY_ROOT, 'bin', sep)

/** A Shoal module's path below the sources, without extension; `index` for any file that `'shoal'` resolves to. */
export function libraryModule(file: string): string | undefined {
  if (file.startsWith(BIN)) return 'index'
  if (!file.startsWith(SOURCES)) return undefined
  const path = relative(SOURCES, file)
    .replaceAll(sep, '/')
    .replace(/\.[jt]s$/, '')
  return path === 'cli/job/job-library' ? 'index' : path
}

/** Whether a file belongs to Shoal's command line, which uses the library as a user's program does. */
export function isCommandLine(file: string): boolean {
  return libraryModule(file)?.startsWith('cli/') === true
}

/** @throws PACKAGE_MISSING for a module that only another release has, or that has no file of its own in the bundle */
export function libraryUrl(path: string): string {
  const file = join(SOURCES, path + extname(import.meta.url))
  if (existsSync(file)) return pathToFileURL(file).href
  throw new ShoalError(
    'PACKAGE_MISSING',
    { package: 'shoal', peer: '' },
    `the job imports Shoal's internal module "${path}", which this release does not have; ` +
      `import from 'shoal' instead, and submit the job again`,
  )
}
