import { homedir } from 'node:os'
import { join } from 'node:path'
import type { REPLServer } from 'node:repl'
import { orUndefined } from '../../../base/fallbacks.ts'
import { note } from '../../terminal/terminal.ts'

/** Undefined for a user without a home directory, as in some containers. */
function historyAtHome(): string | undefined {
  return orUndefined(() => join(homedir(), '.shoal_history'))
}

/** Keeps the history in ~/.shoal_history, or in the file that SHOAL_HISTORY names. The REPL works without one. */
export async function setUpHistory(server: REPLServer): Promise<void> {
  const filePath = process.env['SHOAL_HISTORY'] ?? historyAtHome()
  if (filePath === undefined) return
  const { promise, resolve } = Promise.withResolvers<Error | null>()
  server.setupHistory({ filePath, onHistoryFileLoaded: error => resolve(error) })
  const error = await promise
  if (error !== null) note(`the history cannot be saved: ${error.message}`)
}
