import { posix } from 'node:path'
import { hasCode, ignoring, ShoalError } from '../../base/errors.ts'
import type { Settings } from '../settings.ts'
import { print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes } from '../../base/units.ts'
import { withAdvice } from './advice.ts'
import { oneOrAll, splitTarget, withFiles, type FileContext } from './file-context.ts'

/** `shoal fs mkdir`. */
export async function makeDirectories(
  paths: readonly string[],
  { parents = false }: { parents?: boolean },
  { fs, json, signal }: FileContext,
): Promise<void> {
  const all = []
  for (const path of paths) {
    const making = fs.mkdir(path, { parents, signal })
    const { created } = await withAdvice(
      making,
      parents ? {} : { NOT_FOUND: 'make missing directories with --parents' },
    )
    all.push({ path, created })
  }
  if (json) printJson(oneOrAll(all))
}

/** `shoal fs mv`. */
export async function move(
  args: readonly string[],
  { overwrite = false }: { overwrite?: boolean },
  settings: Settings,
): Promise<void> {
  const [from, to] = splitTarget(args, '<to>')
  await withFiles(settings, async ({ fs, signal, expandPaths }) => {
    const sources = await expandPaths(from)
    if (sources.length > 1) {
      const { type } = await fs.stat(to, { signal })
      if (type !== 'directory')
        throw new ShoalError(
          'NOT_A_DIRECTORY',
          { path: to },
          `${to} is a file, and ${sources.length} entries go into a directory`,
        )
    }
    const moveOne = async (source: string): Promise<{ path: string }> => {
      if (!overwrite)
        return await withAdvice(fs.mv(source, to, { signal }), {
          ALREADY_EXISTS: 'replace it with --overwrite',
        })
      const there = await fs.stat(to, { signal }).catch(ignoring('NOT_FOUND'))
      const target = there?.type === 'directory' ? posix.join(to, posix.basename(source)) : to
      return await fs.rename(source, target, { overwrite, signal })
    }
    const all = []
    for (const source of sources) {
      const { path } = await moveOne(source)
      all.push({ from: source, path })
      if (!settings.json) print(`${source} is ${path} now`)
    }
    if (settings.json) printJson(oneOrAll(all))
  })
}

/** `shoal fs rm`. */
export async function remove(
  patterns: readonly string[],
  {
    recursive = false,
    force,
    skipTrash = false,
  }: { recursive?: boolean; force?: boolean; skipTrash?: boolean },
  { fs, json, signal, expandPaths }: FileContext,
): Promise<void> {
  const all = []
  for (const pattern of patterns) {
    try {
      for (const path of await expandPaths([pattern])) {
        const removing = fs.rm(path, { recursive, skipTrash, signal })
        const { files, directories, sizeBytes, trash } = await withAdvice(removing, {
          DIRECTORY_NOT_EMPTY: 'delete it and its contents with --recursive',
        })
        all.push({ path, files, directories, sizeBytes, ...(trash !== undefined && { trash }) })
        if (json) continue
        const trashNote = trash === undefined ? ' permanently' : '; `shoal fs undelete` brings it back'
        const what =
          directories > 0 ? `${counted(directories, 'directory')} with ${counted(files, 'file')}` : path
        print(`removed ${what}, ${humanBytes(sizeBytes)}${trashNote}`)
      }
    } catch (error) {
      if (force !== true || !hasCode(error, 'NOT_FOUND')) throw error
    }
  }
  if (json) printJson(oneOrAll(all))
}
