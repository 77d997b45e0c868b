import { attachedToCompute } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { table } from '../terminal/table.ts'
import { print, printJson } from '../terminal/terminal.ts'

/** `shoal streams files`. */
export async function showFiles(
  name: string,
  { all = false }: { all?: boolean },
  settings: Settings,
): Promise<void> {
  const files = await attachedToCompute(settings, (mesh, signal) => mesh.streamFiles(name, { all, signal }))
  if (settings.json) return printJson(files)
  if (files.length === 0) return print(all ? 'no files' : 'no file is set aside or in an unfinished batch')
  print(
    table(files, [
      ['STATUS', ({ status }) => status],
      ['PATH', ({ path }) => path],
      ['REASON', ({ reason = '-' }) => reason.replaceAll(/\s+/g, ' ')],
    ]),
  )
}

/** `shoal streams skip`. */
export async function skipFile(name: string, path: string, settings: Settings): Promise<void> {
  await attachedToCompute(settings, (mesh, signal) => mesh.skipStreamFile(name, path, { signal }))
  if (settings.json) printJson({ name, path })
  else print(`the loop of ${name} will skip ${path}, unless it is processing that file now`)
}

/** `shoal streams retry`. */
export async function retryFile(
  name: string,
  path: string,
  { force = false }: { force?: boolean },
  settings: Settings,
): Promise<void> {
  await attachedToCompute(settings, (mesh, signal) => mesh.retryStreamFile(name, path, { force, signal }))
  if (settings.json) printJson({ name, path })
  else print(`the loop of ${name} will take ${path} as a new file`)
}
