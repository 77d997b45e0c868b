import { byteCount, type Settings } from '../settings.ts'
import { print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes } from '../../base/units.ts'
import { oneOrAll, withFiles, type FileContext } from './file-context.ts'

/** `shoal fs concat`. */
export async function concatFiles(
  path: string,
  patterns: readonly string[],
  { fs, json, signal, expandPaths }: FileContext,
): Promise<void> {
  const sources = await expandPaths(patterns)
  const joined = await fs.concat(path, sources, { signal })
  if (json) printJson({ path, sources, ...joined })
  else print(`${path}: ${counted(sources.length, 'file')} added, ${humanBytes(joined.sizeBytes)} now`)
}

/** `shoal fs truncate`. */
export async function truncateFiles(
  length: string,
  patterns: readonly string[],
  { skipTrash = false }: { skipTrash?: boolean },
  settings: Settings,
): Promise<void> {
  const sizeBytes = byteCount('<length>', 0)(length)
  await withFiles(settings, async ({ fs, signal, expandPaths }) => {
    const all = []
    for (const path of await expandPaths(patterns)) {
      all.push({ path, ...(await fs.truncate(path, sizeBytes, { skipTrash, signal })) })
      if (!settings.json) print(`${path}: ${humanBytes(sizeBytes)} now`)
    }
    if (settings.json) printJson(oneOrAll(all))
  })
}
