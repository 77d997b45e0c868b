import { table } from '../terminal/table.ts'
import { print, printJson } from '../terminal/terminal.ts'
import { counted, humanBytes, humanTime } from '../../base/units.ts'
import type { FileContext } from './file-context.ts'

/** `shoal fs trash`. */
export async function showTrash({ fs, json, reading }: FileContext): Promise<void> {
  const entries = await fs.trash(reading)
  if (json) printJson(entries)
  else if (entries.length === 0) print('the trash is empty')
  else
    print(
      table(entries, [
        ['REMOVED', entry => humanTime(entry.deletedMs)],
        ['FILES', entry => entry.files, 'right'],
        ['SIZE', entry => humanBytes(entry.sizeBytes), 'right'],
        ['PATH', entry => entry.path],
      ]),
    )
}

/** `shoal fs undelete`. */
export async function undelete(
  path: string,
  options: { to?: string },
  { fs, json, signal }: FileContext,
): Promise<void> {
  const back = await fs.undelete(path, { ...options, signal })
  if (json) printJson(back)
  else print(`${back.path} is back`)
}

/** `shoal fs expunge`. */
export async function expunge(
  options: { olderThan?: number },
  { fs, json, signal }: FileContext,
): Promise<void> {
  const gone = await fs.expunge({ signal, ageMs: (options.olderThan ?? 0) * 60_000 })
  if (json) printJson(gone)
  else print(`${counted(gone.entries, 'removal')} with ${counted(gone.files, 'file')} deleted permanently`)
}
