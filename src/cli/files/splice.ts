import { attached } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes } from '../terminal/units.ts'
import { oneOrAll } from './change.ts'
import { expandPaths } from './paths.ts'

/** `shoal fs concat`. */
export async function concatFiles(
  path: string,
  patterns: readonly string[],
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const sources = await expandPaths(mesh, patterns, signal, settings)
    const joined = await mesh.fs.concat(path, sources, { signal })
    if (settings.json) printJson({ path, sources, ...joined })
    else print(`${path}: ${counted(sources.length, 'file')} added, ${humanBytes(joined.sizeBytes)} now`)
  })
}

/** `shoal fs truncate`. */
export async function truncateFiles(
  patterns: readonly string[],
  { sizeBytes, skipTrash }: { sizeBytes: number; skipTrash: boolean },
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const all = []
    for (const path of await expandPaths(mesh, patterns, signal, settings)) {
      all.push({ path, ...(await mesh.fs.truncate(path, sizeBytes, { skipTrash, signal })) })
      if (!settings.json) print(`${path}: ${humanBytes(sizeBytes)} now`)
    }
    if (settings.json) printJson(oneOrAll(all))
  })
}
