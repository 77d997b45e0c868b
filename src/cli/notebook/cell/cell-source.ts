import { ShoalError } from '../../../base/errors.ts'
import { prepare, type Prepared } from '../../repl/evaluator.ts'
import { IncompleteSnippet } from '../../repl/snippet.ts'
import type { Content } from '../protocol/wire.ts'

/** A cell is TypeScript, lines for the shell, or one command with a dot. */
export type CellSource =
  | { type: 'code'; prepared: Prepared }
  | { type: 'shell'; commands: string[] }
  | { type: 'dot'; name: string; argument: string }

const LEADING_COMMENTS = /^(?:\s*\/\/.*)*\s*/
const DOT_COMMAND = /^\.([a-z]\w*)(.*)$/is
const SHELL_LINE = /^!(?![!(])/

/** Declarations of cells become global variables. With one of these replaced, the kernel itself would break. */
const VITAL_GLOBALS = new Set(
  (
    'globalThis process performance console Buffer URL setTimeout clearTimeout setInterval clearInterval setImmediate ' +
    'Array Date Error JSON Map Math Number Object Promise Reflect Set String Symbol'
  ).split(' '),
)
/** These imports give a global the value that it has. */
const HARMLESS_IMPORTS =
  /^import\s+(?:process\s+from\s*['"](?:node:)?process|\{[^}]*\}\s*from\s*['"](?:node:)?(?:buffer|url|perf_hooks))['"]/gm

export function isCode(text: string): boolean {
  const start = text.replace(LEADING_COMMENTS, '')
  return !DOT_COMMAND.test(start) && !SHELL_LINE.test(start)
}

/** @throws SYNTAX_ERROR */
export function sourceOf(text: string, file: string): CellSource {
  if (isCode(text)) return { type: 'code', prepared: compiled(text, file) }
  const start = text.replace(LEADING_COMMENTS, '')
  const [, name, argument = ''] = DOT_COMMAND.exec(start) ?? []
  if (name !== undefined) return { type: 'dot', name, argument: argument.trim() }
  const lines = start
    .replaceAll(/\\\r?\n/g, '')
    .split('\n')
    .map(line => line.trim())
    .filter(line => line !== '' && !line.startsWith('//'))
  const other = lines.find(line => !line.startsWith('!'))
  if (other !== undefined)
    throw refusal(file, `a cell of shell commands has ! before each line: move \`${other}\` to another cell`)
  return { type: 'shell', commands: lines.map(line => line.slice(1).trim()) }
}

/** Tells a console whether Enter runs the text, or opens another line. */
export function completenessOf(text: string): Content {
  try {
    if (isCode(text)) prepare(`${text}\n`, 'typed')
    return { status: 'complete' }
  } catch (error) {
    return error instanceof IncompleteSnippet ? { status: 'incomplete', indent: '  ' } : { status: 'invalid' }
  }
}

function compiled(text: string, file: string): Prepared {
  if (/^\s*%/.test(text))
    throw refusal(file, "IPython's % commands are not here: .help lists what a cell can do")
  try {
    const prepared = prepare(`${text}\n`, file)
    const harmless = text.match(HARMLESS_IMPORTS)?.join(' ') ?? ''
    const vital = prepared.names.find(
      name => VITAL_GLOBALS.has(name) && !harmless.split(/\W+/).includes(name),
    )
    if (vital === undefined) return prepared
    throw refusal(
      file,
      `declaring \`${vital}\` would replace a global that the kernel needs: choose another name`,
    )
  } catch (error) {
    if (!(error instanceof IncompleteSnippet)) throw error
    throw refusal(file, 'the cell ends in the middle of a statement: is a bracket or a quote still open?')
  }
}

function refusal(file: string, reason: string): ShoalError {
  return new ShoalError('SYNTAX_ERROR', { file, reason }, reason)
}
