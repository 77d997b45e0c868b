import { existsSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { basename, dirname, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { ShoalError } from '../../base/errors.ts'
import { moduleBeside } from '../../base/process/module-url.ts'
import { localFailure } from '../../node/files/local/local-file.ts'
import { findPackage, markEntry } from '../../rdd/client.ts'
import { hookUserModules } from './user-modules.ts'

const LIBRARY = moduleBeside(import.meta.url, 'job-library')

/** Node prefixes the stack with the location ('file:///home/me/job.ts:3'), source lines and a caret. */
const NODE_PARSE_ERROR = /^(file:\/\/\S+|\/.+|[A-Za-z]:\\.+):(\d+)\n/
const TSX_PARSE_ERROR = /^Transform failed.*\n(.+):(\d+):\d+: ERROR: (.*)/
const MISSING_IMPORT = new Set<unknown>(['ERR_MODULE_NOT_FOUND', 'ERR_UNSUPPORTED_DIR_IMPORT'])

const TSX_ADVICE =
  'Node only strips types. For enums, `paths`, and imports of .ts files without that extension, run ' +
  '`npm install --save-dev tsx` in the project: Shoal then uses it'

export interface ProjectTsx {
  /** The folder of the package. */
  root: string
  /** The nearest tsconfig.json above the job file, unless TSX_TSCONFIG_PATH names another. */
  tsconfig: string | undefined
}

/** Finds the tsx that a job file could import; undefined if its project has none. */
export function findTsx(file: string): ProjectTsx | undefined {
  const directory = dirname(resolve(file))
  const root = findPackage('tsx', directory)?.root
  // A submitted program is loaded as it was at its submission, whatever its peer has installed.
  if (!root?.startsWith(process.env['SHOAL_RUN_ROOT'] ?? '')) return undefined
  return { root, tsconfig: process.env['TSX_TSCONFIG_PATH'] ?? nearestTsconfig(directory) }
}

function nearestTsconfig(directory: string): string | undefined {
  const file = join(directory, 'tsconfig.json')
  if (existsSync(file)) return file
  return dirname(directory) === directory ? undefined : nearestTsconfig(dirname(directory))
}

async function registerTsx({ root, tsconfig }: ProjectTsx): Promise<void> {
  const require = createRequire(join(root, 'package.json'))
  // Unless it is cached, tsx answers require('shoal') by compiling a second copy of the library.
  require(fileURLToPath(LIBRARY))
  const isNamed = tsconfig === undefined || 'TSX_TSCONFIG_PATH' in process.env
  // The CommonJS loader of tsx has no other way to be told. Processes that the job starts must not inherit it.
  if (!isNamed) process.env['TSX_TSCONFIG_PATH'] = tsconfig
  await import(pathToFileURL(require.resolve('tsx')).href)
  if (!isNamed) delete process.env['TSX_TSCONFIG_PATH']
}

/**
 * Imports a job's module, through the project's tsx if it has one. Wherever the module is, `'shoal'` resolves to this
 * installation's library.
 * @throws LOCAL_FILE if it is missing, SYNTAX_ERROR with file and line, or the module's own error
 */
export async function importJob(file: string): Promise<{ default?: unknown }> {
  return await withJobLoader(file, path => import(pathToFileURL(path).href))
}

/** Installs the loader hooks for a job file, calls `load` with its path, and explains the errors of loading. */
export async function withJobLoader<T>(file: string, load: (path: string) => Promise<T>): Promise<T> {
  const path = resolve(file)
  await stat(path).then(
    found => {
      if (found.isDirectory()) throw localFailure(file, 'read', new Error('it is a directory'))
    },
    (error: unknown) => Promise.reject(localFailure(file, 'read', error)),
  )
  const tsx = findTsx(path)
  // Hooks that are registered later run first, so `'shoal'` and the formats of files are settled before tsx sees them.
  if (tsx !== undefined) await registerTsx(tsx)
  hookUserModules(LIBRARY)
  markEntry(path)
  try {
    return await load(path)
  } catch (error) {
    const advice = tsx === undefined && needsTsx(error, path) ? `\n${TSX_ADVICE}` : ''
    throw asSyntaxError(error, advice) ?? asMissingImport(error, advice) ?? error
  }
}

/** Whether the error may come from TypeScript that Node does not support. A `paths` alias looks like a missing package. */
function needsTsx(error: unknown, path: string): boolean {
  const { code, message }: Partial<NodeJS.ErrnoException> = Object(error)
  if (code === 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX') return true
  if (!/\.[cm]?ts$/.test(path)) return false
  // Node keeps the import of a type that lacks the keyword `type`.
  return MISSING_IMPORT.has(code) || String(message).includes('does not provide an export named')
}

/** Converts a parse error of Node or of tsx. @param advice Is appended to the message. */
export function asSyntaxError(error: unknown, advice = ''): ShoalError | undefined {
  if (!(error instanceof Error)) return undefined
  const stack = error.stack ?? ''
  // A SyntaxError thrown at run time, as by JSON.parse, has no location and is the job's own error.
  const place =
    error instanceof SyntaxError ? NODE_PARSE_ERROR.exec(stack) : TSX_PARSE_ERROR.exec(error.message)
  if (place === null) return undefined
  const [, where = '', lineText = '', reason = error.message] = place
  const file = where.startsWith('file:') ? fileURLToPath(where) : where
  const line = Number(lineText)
  const text = /\n(.*)\n *\^+/.exec(stack)?.[1]?.trim() ?? ''
  return new ShoalError(
    'SYNTAX_ERROR',
    { file, line, reason },
    `${basename(file)}:${line}: ${reason}${text === '' ? '' : `\n  ${text}`}\n  in ${file}${advice}`,
    { cause: error },
  )
}

function asMissingImport(error: unknown, advice: string): ShoalError | undefined {
  const { code, message = '' }: Partial<NodeJS.ErrnoException> = Object(error)
  if (!MISSING_IMPORT.has(code)) return undefined
  return new ShoalError(
    'LOCAL_FILE',
    { path: message, reason: 'not found' },
    `${message}: is it installed, is its name right?${advice}`,
  )
}
