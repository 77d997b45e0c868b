import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { ShoalError } from '../../../base/index.ts'
import { localFailure, unfitName } from './local-file.ts'

/** Gives two relative paths the same key if the disk treats them as the same file. */
export type KeyOf = (path: string) => string

/**
 * Finds out which of these paths are one file in a local folder, as `a` and `A` are on a Mac. Disks differ in their
 * rules, so similar names are tried in a temporary directory there. Without similar names, nothing is written.
 * @throws LOCAL_FILE
 */
export async function localKeys(folder: string, paths: Iterable<string>): Promise<KeyOf> {
  const possible = [...new Set(paths)].filter(path => unfitName(path) === undefined)
  const similar = [...Map.groupBy(possible, folded).values()].filter(group => group.length > 1)
  if (similar.length === 0) return path => path
  let existing = resolve(folder)
  while (!existsSync(existing)) existing = dirname(existing)
  const aliases = await probe(existing, new Set(similar.flat().flatMap(path => path.split('/')))).catch(
    (error: unknown) => Promise.reject(localFailure(folder, 'write', error)),
  )
  return path => path.replace(/[^/]+/g, name => aliases.get(name) ?? name)
}

/** Ignores all that some disk ignores: case, normal form, invisible characters, and final dots and spaces. */
function folded(path: string): string {
  return path
    .normalize('NFKD')
    .toLowerCase()
    .toUpperCase()
    .replace(/\p{Default_Ignorable_Code_Point}|[. ]+(?=\/|$)/gu, '')
}

/** Creates the names on disk, and maps each that collides with an earlier name to that name. */
async function probe(folder: string, names: Iterable<string>): Promise<Map<string, string>> {
  const aliases = new Map<string, string>()
  const directory = await mkdtemp(join(folder, '.shoal-names-'))
  try {
    for (const name of names) {
      const path = join(directory, name)
      if (existsSync(path)) aliases.set(name, await readFile(path, 'utf8'))
      else await writeFile(path, name)
    }
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
  return aliases
}

export function nameCollision(path: string, other: string): ShoalError {
  const message = `${path} is not copied, because the local disk takes it for ${other}: rename one of them, or use a disk that distinguishes case and Unicode normal forms`
  return new ShoalError('ALREADY_EXISTS', { path }, message)
}

/** Of the entries that would be one file in a local folder, keeps the first. Reports the others, and impossible names. */
export async function withoutCollisions<Entry extends { name: string; path: string }>(
  folder: string,
  entries: readonly Entry[],
  onFailed: (path: string, error: ShoalError) => void,
): Promise<Entry[]> {
  const keyOf = await localKeys(
    folder,
    entries.map(({ name }) => name),
  )
  const groups = Map.groupBy(entries, ({ name }) => keyOf(name))
  return entries.filter(({ name, path }) => {
    const first = groups.get(keyOf(name))![0]!
    const refusal = unfitName(name) ?? (first.name === name ? undefined : nameCollision(path, first.path))
    if (refusal !== undefined) onFailed(path, refusal)
    return refusal === undefined
  })
}
