import { stat } from 'node:fs/promises'
import { basename, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { ShoalError } from '../../base/errors.ts'
import { moduleBeside } from '../../base/process/module-url.ts'
import { localFailure } from '../../node/files/local-file.ts'
import { markEntry } from '../../rdd/client.ts'
import { hookUserModules } from './user-modules.ts'

const LIBRARY = moduleBeside(import.meta.url, 'job-library')

/**
 * Imports a job's module. Wherever it is, `'shoal'` resolves to this installation's library.
 * @throws LOCAL_FILE if it is missing, SYNTAX_ERROR with file and line, or the module's own error
 */
export async function importJob(file: string): Promise<{ default?: unknown }> {
  const path = resolve(file)
  await stat(path).then(
    found => {
      if (found.isDirectory()) throw localFailure(file, 'read', new Error('it is a directory'))
    },
    (error: unknown) => Promise.reject(localFailure(file, 'read', error)),
  )
  hookUserModules(LIBRARY)
  markEntry(path)
  try {
    return (await import(pathToFileURL(path).href)) as { default?: unknown }
  } catch (error) {
    throw asSyntaxError(error) ?? asMissingImport(error) ?? error
  }
}

/**
 * Node prefixes the stack of a parse error with its location ('file:///home/me/job.ts:3'), source lines and a caret.
 */
export function asSyntaxError(error: unknown): ShoalError | undefined {
  if (!(error instanceof SyntaxError)) return undefined
  const stack = error.stack ?? ''
  const place = /^(file:\/\/\S+|\/.+|[A-Za-z]:\\.+):(\d+)\n/.exec(stack)
  // A SyntaxError thrown at run time, as by JSON.parse, has no such prefix and is the job's own error.
  if (place === null) return undefined
  const [, where = '', lineText = ''] = place
  const file = where.startsWith('file:') ? fileURLToPath(where) : where
  const line = Number(lineText)
  const reason = error.message
  const text = /\n(.*)\n *\^+/.exec(stack)?.[1]?.trim() ?? ''
  return new ShoalError(
    'SYNTAX_ERROR',
    { file, line, reason },
    `${basename(file)}:${line}: ${reason}${text === '' ? '' : `\n  ${text}`}\n  in ${file}`,
    { cause: error },
  )
}

function asMissingImport(error: unknown): ShoalError | undefined {
  const { code, message } = error as NodeJS.ErrnoException
  if (code !== 'ERR_MODULE_NOT_FOUND') return undefined
  return new ShoalError(
    'LOCAL_FILE',
    { path: message, reason: 'not found' },
    `${message}: is it installed, is its name right?`,
  )
}
