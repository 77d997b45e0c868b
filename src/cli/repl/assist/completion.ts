import { printable } from '../../../base/printable.ts'
import { withDeadline } from '../../../base/time/deadline.ts'
import type { Mesh } from '../../../node/index.ts'
import { shadows } from '../shadows.ts'
import { syntaxAtEnd } from './cursor-syntax.ts'
import { inferAt } from './inference.ts'
import { namesAfter } from './inferred.ts'
import { memberNamesOf } from './runtime-members.ts'

export type Completions = [matches: string[], part: string]

/** How long completion waits for the mesh, so that it does not hold up the keyboard. */
const PATHS_TIMEOUT_MS = 500
/** Longer, because the first look-up of columns loads DuckDB. */
const COLUMNS_TIMEOUT_MS = 5_000
/** A path in quotes that is not closed yet. */
const OPEN_PATH = /["'`](\/[^"'`\n]*)$/
const NAME = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u

/** Completes paths of the mesh in quotes, members by the type of their expression, and names. It runs nothing that was typed. */
export async function complete(code: string, mesh: Mesh | undefined): Promise<Completions> {
  const path = OPEN_PATH.exec(code)?.[1]
  if (path !== undefined) return mesh === undefined ? [[], path] : await completePath(path, mesh)
  const part = wordAtEnd(code)
  const before = code.slice(0, code.length - part.length)
  const names = /(?<!\.\.)\.$/.test(before) ? await membersAfter(before) : globalNames()
  return [[...new Set(names)].filter(name => name.startsWith(part) && NAME.test(name)).sort(), part]
}

export function isInPath(code: string): boolean {
  return OPEN_PATH.test(code)
}

export function wordAtEnd(code: string): string {
  return /[\p{ID_Continue}$]*$/u.exec(code.slice(code.lastIndexOf('\n') + 1))?.[0] ?? ''
}

/** The value of a variable or of its property, as in `a.b`. Undefined where only running the code would tell. */
export function valueAtEnd(code: string): unknown {
  const syntax = code.endsWith(')') ? undefined : syntaxAtEnd(`${code}.`)
  return syntax && inferAt(syntax).value
}

async function membersAfter(code: string): Promise<readonly string[]> {
  const syntax = syntaxAtEnd(code)
  if (syntax === undefined) return []
  using signal = withDeadline('the look-up of columns', COLUMNS_TIMEOUT_MS)
  try {
    return await namesAfter(inferAt(syntax), signal)
  } catch {
    // A notebook's `mesh` throws while there is none.
    return []
  }
}

async function completePath(path: string, mesh: Mesh): Promise<Completions> {
  const cut = path.lastIndexOf('/') + 1
  const signal = AbortSignal.timeout(PATHS_TIMEOUT_MS)
  try {
    const entries = await mesh.fs.ls(path.slice(0, cut), { consistency: 'stale', signal })
    const found = entries.map(
      entry => path.slice(0, cut) + printable(entry.name) + (entry.type === 'directory' ? '/' : ''),
    )
    return [found.filter(each => each.startsWith(path)), path]
  } catch {
    return [[], path]
  }
}

function globalNames(): string[] {
  return [...memberNamesOf(globalThis), ...memberNamesOf(shadows.variables), ...KEYWORDS]
}

const KEYWORDS = [
  'await',
  'async',
  'const',
  'let',
  'function',
  'class',
  'return',
  'import',
  'typeof',
  'undefined',
  'null',
]
