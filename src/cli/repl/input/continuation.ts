/** How lines that arrive together form statements. */

/** No statement begins with one of these tokens. `.5` is a number. */
const CONTINUES = /^(?:\.(?!\d)|[?:|&]|(?:else|catch|finally)(?![\w$]))/
const COMMAND = /^\.([a-z]+)(?:\s|$)/

export type IsCommand = (name: string) => boolean

/** The name of the command that a line consists of. `.sql select 1` is one, and `.sql('select 1')` is a method. */
export function commandOf(line: string, isCommand: IsCommand): string | undefined {
  const name = COMMAND.exec(line.trimStart())?.[1]
  return name !== undefined && isCommand(name) ? name : undefined
}

/**
 * Whether the next code continues the line before, as in a chain of methods. Blank lines and comments do not decide.
 * @param lines Those that have arrived after that line.
 * @returns undefined if they have no code
 */
export function isContinuedBy(lines: Iterable<string>, isCommand: IsCommand): boolean | undefined {
  let openComment = ''
  for (const line of lines) {
    const code = (openComment + line).replace(/^(?:\s|\/\*.*?\*\/)*(?:\/\/.*)?/, '')
    openComment = code.startsWith('/*') ? '/*' : ''
    if (code !== '' && openComment === '')
      return CONTINUES.test(code) && commandOf(code, isCommand) === undefined
  }
  return undefined
}
