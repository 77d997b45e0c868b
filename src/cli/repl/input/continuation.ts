/** How lines that arrive together form statements. */

import { tokenizer } from 'acorn'
import { orUndefined } from '../../../base/fallbacks.ts'
import { continuesStatement, hasSyntaxError } from '../snippet-parser.ts'

const COMMAND = /^\.([a-z]+)(?:\s|$)/
/** The commands that a user who is stuck in a statement tries. */
const ESCAPE = /\n\.(break|clear|exit|help)(?: (.*))?\n$/

export type IsCommand = (name: string) => boolean

/**
 * Whether the next code continues a statement, as it would in a file. Blank lines and comments do not decide.
 * @param lines Those that have arrived after the source.
 * @returns undefined if they have no code
 */
export function isContinuedBy(
  source: string,
  lines: Iterable<string>,
  isCommand: IsCommand,
): boolean | undefined {
  let openComment = ''
  for (const line of lines) {
    const code = (openComment + line).replace(/^(?:\s|\/\*.*?\*\/)*(?:\/\/.*)?/, '')
    openComment = code.startsWith('/*') ? '/*' : ''
    if (code === '' || openComment !== '') continue
    const name = COMMAND.exec(code)?.[1]
    if (name === undefined || !isCommand(name)) return continuesStatement(source, code)
    // `.status` may be a command or a member. Formatters indent a member.
    return indentOf(line) > indentOf(source) && !hasSyntaxError(source + line)
  }
  return undefined
}

/** The command in the last line of an unfinished statement, with its argument. In a template or comment it is text. */
export function escapeOf(source: string, isQuery: boolean): { name: string; argument: string } | undefined {
  const [, name, argument = ''] = ESCAPE.exec(source) ?? []
  if (name === undefined) return undefined
  const isText =
    !isQuery && orUndefined(() => [...tokenizer(source, { ecmaVersion: 'latest' })]) === undefined
  return isText ? undefined : { name, argument }
}

function indentOf(text: string): number {
  return text.search(/\S/)
}
