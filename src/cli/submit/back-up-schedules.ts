import { connectToSubmit } from '../../node/submit.ts'
import { withConnection } from '../attached.ts'
import { scheduleTable } from '../mesh/schedules.ts'
import type { Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { variablesOf } from './submit-job.ts'

export interface ImportFlags {
  env?: string[]
  paused?: boolean
  overwrite?: boolean
}

/** `shoal schedule export`. */
export async function exportSchedules(folder: string, settings: Settings): Promise<void> {
  const exported = await withConnection(connectToSubmit, 'shoal', settings, (mesh, signal) =>
    mesh.backup.export(folder, signal),
  )
  if (settings.json) return printJson(exported.map(({ name, variables }) => ({ name, variables })))
  print(`exported ${exported.length} ${exported.length === 1 ? 'schedule' : 'schedules'} to ${folder}`)
  const names = new Set(exported.flatMap(({ variables }) => variables))
  if (names.size > 0) note(`an import needs the values of ${[...names].join(', ')}, which are not exported`)
}

/** `shoal schedule import`. */
export async function importSchedules(
  folder: string,
  names: readonly string[],
  { env = [], paused = false, overwrite = false }: ImportFlags,
  settings: Settings,
): Promise<void> {
  const options = { names, values: variablesOf(env), paused, overwrite }
  const imported = await withConnection(connectToSubmit, 'shoal', settings, (mesh, signal) =>
    mesh.backup.import(folder, options, signal),
  )
  if (settings.json) printJson(imported)
  else print(imported.length === 0 ? `${folder} has no schedules` : scheduleTable(imported, Date.now()))
}
