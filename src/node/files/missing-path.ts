import { isPattern, unescapeGlob } from '../../base/paths/glob.ts'
import { hasCode, ShoalError, withDeadline, type AbortOptions } from '../../base/index.ts'
import type { FileClient } from '../../dht/client.ts'
import { isInternalPath } from './internal-paths.ts'
import { expandPattern, unlessMissing } from './tree.ts'

type Files = Pick<FileClient, 'ls' | 'stat' | 'trash'>

/** The advice is optional, so it must not hold up the error. */
const ADVICE_MS = 2_000
/** A folder may have been removed many times. */
const REMOVALS_SEARCHED_MAX = 5

/** Adds advice to NOT_FOUND if the path or pattern is in the trash, or if another one looks the same. */
export async function withMissingPathAdvice<T>(
  files: Files,
  path: string,
  search: Promise<T>,
  { signal }: AbortOptions,
): Promise<T> {
  try {
    return await search
  } catch (error) {
    if (!hasCode(error, 'NOT_FOUND') || error.details.replaced === true) throw error
    using deadline = withDeadline('looking for a missing path', ADVICE_MS, signal)
    const advice = await adviceOn(files, path, { signal: deadline }).catch(() => undefined)
    throw advice === undefined
      ? error
      : new ShoalError('NOT_FOUND', error.details, `${error.message}; ${advice}`)
  }
}

async function adviceOn(files: Files, path: string, options: AbortOptions): Promise<string | undefined> {
  if (isInternalPath(path)) return undefined
  const similar = await lookalikeOf(files, path, options)
  if (similar !== undefined)
    return `${similar} looks the same, but its accents are encoded differently, as macOS may do: copy that name, or rename it`
  const removed = await removalOf(files, path, options)
  return removed && `${removed} is in the trash, from which \`shoal fs undelete\` restores it`
}

/** Each name is tried by itself, since a folder that was typed may hold a file that was uploaded. */
async function lookalikeOf(files: Files, path: string, options: AbortOptions): Promise<string | undefined> {
  if (path.normalize('NFC') === path.normalize('NFD')) return undefined
  let found = ''
  for (const name of path.split('/').filter(Boolean)) {
    const spellings = new Set([name, name.normalize('NFC'), name.normalize('NFD')])
    const candidates = Array.from(spellings, each => `${found}/${each}`)
    const existing = await Promise.all(candidates.map(each => exists(files, each, options)))
    if (!existing.includes(true)) return undefined
    found = candidates[existing.indexOf(true)]!
  }
  return found
}

/** The original path of the latest removal that holds the path. */
async function removalOf(files: Files, path: string, options: AbortOptions): Promise<string | undefined> {
  const literal = `${isPattern(path) ? path : unescapeGlob(path)}/`
  const removals = (await files.trash(options)).filter(each => literal.startsWith(`${each.path}/`))
  for (const { path: original, trashPath } of removals.slice(-REMOVALS_SEARCHED_MAX).reverse())
    if (await exists(files, trashPath.slice(0, -original.length) + path, options)) return original
  return undefined
}

async function exists(files: Files, pattern: string, options: AbortOptions): Promise<boolean> {
  return (await unlessMissing(expandPattern(files, pattern, options))) !== undefined
}
