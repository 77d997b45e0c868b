import { posix } from 'node:path'
import { hasCode, ignoring, ShoalError } from '../../base/errors.ts'
import { attached } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes } from '../terminal/units.ts'
import { withAdvice } from './advice.ts'
import { expandPaths } from './paths.ts'

/** `shoal fs mkdir`. */
export async function makeDirectories(
  paths: readonly string[],
  parents: boolean,
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const all = []
    for (const path of paths) {
      const making = mesh.fs.mkdir(path, { parents, signal })
      const { created } = await withAdvice(
        making,
        parents ? {} : { NOT_FOUND: 'make missing directories with --parents' },
      )
      all.push({ path, created })
    }
    if (settings.json) printJson(oneOrAll(all))
  })
}

/** `shoal fs mv`. */
export async function move(
  from: readonly string[],
  to: string,
  { overwrite = false }: { overwrite?: boolean },
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const sources = await expandPaths(mesh, from, signal, settings)
    if (sources.length > 1) {
      const { type } = await mesh.fs.stat(to, { signal })
      if (type !== 'directory')
        throw new ShoalError(
          'NOT_A_DIRECTORY',
          { path: to },
          `${to} is a file, and ${sources.length} entries go into a directory`,
        )
    }
    const moveOne = async (source: string): Promise<{ path: string }> => {
      if (!overwrite)
        return await withAdvice(mesh.fs.mv(source, to, { signal }), {
          ALREADY_EXISTS: 'replace it with --overwrite',
        })
      const there = await mesh.fs.stat(to, { signal }).catch(ignoring('NOT_FOUND'))
      const target = there?.type === 'directory' ? posix.join(to, posix.basename(source)) : to
      return await mesh.fs.rename(source, target, { overwrite, signal })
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
  options: { recursive?: boolean; force?: boolean; skipTrash?: boolean },
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const all = []
    for (const pattern of patterns) {
      try {
        for (const path of await expandPaths(mesh, [pattern], signal, settings)) {
          const removing = mesh.fs.rm(path, {
            recursive: options.recursive === true,
            skipTrash: options.skipTrash === true,
            signal,
          })
          const { files, directories, sizeBytes, trash } = await withAdvice(removing, {
            DIRECTORY_NOT_EMPTY: 'delete it and its contents with --recursive',
          })
          all.push({ path, files, directories, sizeBytes, ...(trash !== undefined && { trash }) })
          if (settings.json) continue
          const trashNote = trash === undefined ? ' permanently' : '; `shoal fs undelete` brings it back'
          if (directories > 0) {
            const folders = directories === 1 ? '1 directory' : `${directories} directories`
            print(`removed ${folders} with ${counted(files, 'file')}, ${humanBytes(sizeBytes)}${trashNote}`)
          } else print(`removed ${path}, ${humanBytes(sizeBytes)}${trashNote}`)
        }
      } catch (error) {
        if (options.force !== true || !hasCode(error, 'NOT_FOUND')) throw error
      }
    }
    if (settings.json) printJson(oneOrAll(all))
  })
}

/** JSON output is a single value for one path, and an array for several. */
export function oneOrAll<T>(answers: readonly T[]): T | readonly T[] {
  return answers.length === 1 ? answers[0]! : answers
}
