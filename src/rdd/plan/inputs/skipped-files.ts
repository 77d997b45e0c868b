import type { SkipOptions } from '../../../base/paths/hidden-files.ts'

const NAMED_MAX = 5
const READ_ADVICE = `add their paths, or a pattern such as 'DIRECTORY/_*', to an array of paths`

/**
 * Runs a search for files, and warns of the hidden ones that may hold data and of secrets that it has left out, unless
 * another of its paths has found them.
 * @param advice How to read them.
 */
export async function warningOfSkipped<File extends { path?: string }>(
  search: (options: SkipOptions) => Promise<File[]>,
  warn: (text: string) => void,
  advice: string = READ_ADVICE,
): Promise<File[]> {
  const skipped = new Set<string>()
  const secrets = new Set<string>()
  let found: File[] = []
  try {
    found = await search({
      onSkipped: (path, kind) => void (kind === 'secret' ? secrets : skipped).add(path),
    })
    return found
  } finally {
    // A search may fail because all its matches are hidden.
    for (const paths of [skipped, secrets])
      if (paths.size > 0) for (const { path = '' } of found) deleteWithParents(paths, path)
    if (secrets.size > 0)
      warn(`keys and the data of peers are left out: ${listOf(secrets)}. To read them, name their paths`)
    if (skipped.size > 0) warn(describeSkipped(skipped, advice))
  }
}

/** Holds the warning of a successful search back, because the directory may be a table, whose log names its files. */
export class SkippedFiles {
  readonly #warn: (text: string) => void
  readonly #held: string[] = []

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  async search<File extends { path?: string }>(
    search: (options: SkipOptions) => Promise<File[]>,
  ): Promise<File[]> {
    try {
      return await warningOfSkipped(search, text => void this.#held.push(text))
    } catch (error) {
      this.warn()
      throw error
    }
  }

  warn(): void {
    for (const text of this.#held.splice(0)) this.#warn(text)
  }
}

function deleteWithParents(paths: Set<string>, path: string): void {
  for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1)) paths.delete(path.slice(0, end))
}

function listOf(paths: ReadonlySet<string>): string {
  return [...paths].sort().slice(0, NAMED_MAX).join(', ') + (paths.size > NAMED_MAX ? ' and more' : '')
}

function describeSkipped(paths: ReadonlySet<string>, advice: string): string {
  return (
    `names that begin with "_" are skipped: ${listOf(paths)}. ` +
    `To read them, ${advice}. A pattern such as 'DIRECTORY/[!_]*' leaves them out without this warning`
  )
}
