import { invalidPath } from '../../base/errors.ts'
import { counted } from '../../base/units.ts'
import { isLocalPath, onThisMachine } from '../../node/files/local/local-paths.ts'
import { connectToSubmit } from '../../node/submit.ts'
import { isRemotePath, shownPath } from '../../rdd/plan/remote-access.ts'
import { withConnection } from '../attached.ts'
import { scheduleTable } from './schedules.ts'
import type { Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { variablesOf } from './submit-job.ts'

export interface ImportFlags {
  env?: string[]
  paused?: boolean
  overwrite?: boolean
}

/** `shoal schedule export`. */
export async function exportSchedules(path: string, settings: Settings): Promise<void> {
  const folder = localFolder(path)
  const exported = await withConnection(connectToSubmit, 'shoal', settings, (mesh, signal) =>
    mesh.backup.export(folder, signal),
  )
  if (settings.json) return printJson(exported.map(({ name, variables }) => ({ name, variables })))
  print(`exported ${counted(exported.length, 'schedule')} to ${folder}`)
  const names = new Set(exported.flatMap(({ variables }) => variables))
  if (names.size > 0) note(`an import needs the values of ${[...names].join(', ')}, which are not exported`)
}

/** `shoal schedule import`. */
export async function importSchedules(
  path: string,
  names: readonly string[],
  { env = [], paused = false, overwrite = false }: ImportFlags,
  settings: Settings,
): Promise<void> {
  const folder = localFolder(path)
  const options = { names, values: variablesOf(env), paused, overwrite }
  const imported = await withConnection(connectToSubmit, 'shoal', settings, (mesh, signal) =>
    mesh.backup.import(folder, options, signal),
  )
  if (settings.json) printJson(imported)
  else print(imported.length === 0 ? `${folder} has no schedules` : scheduleTable(imported, Date.now()))
}

/** Takes `file:` as `shoal fs sync` does. A URL would otherwise become a local folder named `s3:`. */
function localFolder(path: string): string {
  if (isRemotePath(path))
    throw invalidPath(shownPath(path), 'an export of schedules is a local folder: copy it with another tool')
  return isLocalPath(path) ? onThisMachine(path) : path
}
