import { extname, join, relative, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** Shoal's own files never travel: every worker has them. */

const SOURCES = fileURLToPath(new URL('../', import.meta.url))
export const LIBRARY_ROOT = join(SOURCES, '..')
const BIN = join(LIBRARY_ROOT, 'bin', sep)

/** The path of one of Shoal's modules below its sources, without an ending; `index` for all that `'shoal'` can mean. */
export function libraryModule(file: string): string | undefined {
  if (file.startsWith(BIN)) return 'index'
  if (!file.startsWith(SOURCES)) return undefined
  const path = relative(SOURCES, file)
    .replaceAll(sep, '/')
    .replace(/\.[jt]s$/, '')
  return path === 'cli/job/job-library' ? 'index' : path
}

export function libraryUrl(path: string): string {
  return pathToFileURL(join(SOURCES, path + extname(import.meta.url))).href
}
