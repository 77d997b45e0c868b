import { ShoalError } from '../../../base/errors.ts'
import { prepare, type Prepared } from '../../repl/evaluator.ts'
import { IncompleteSnippet } from '../../repl/snippet-parser.ts'
import type { Content } from '../protocol/wire.ts'

/** A cell holds TypeScript, shell commands, or one dot command. */
export type CellSource =
  | { type: 'code'; prepared: Prepared }
  | { type: 'shell'; commands: string[] }
  | { type: 'dot'; name: string; argument: string }

const LEADING_COMMENTS = /^(?:\s*\/\/.*)*\s*/
const DOT_COMMAND = /^\.([a-z]\w*)(.*)$/is
const SHELL_LINE = /^!(?![!(])/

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

/** The reply to `is_complete_request`, by which a console decides whether Enter runs the text. */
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
    return prepare(`${text}\n`, file)
  } catch (error) {
    if (!(error instanceof IncompleteSnippet)) throw error
    throw refusal(file, 'the cell ends in the middle of a statement: is a bracket or a quote still open?')
  }
}

function refusal(file: string, reason: string): ShoalError {
  return new ShoalError('SYNTAX_ERROR', { file, reason }, reason)
}
