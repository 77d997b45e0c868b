import { stripTypeScriptTypes } from 'node:module'
import { Parser, type Options, type Program } from 'acorn'
import { orUndefined } from '../../base/fallbacks.ts'
import { ShoalError } from '../../base/errors.ts'
import { Edits } from './edits.ts'

/** Thrown when the code is not complete: an open bracket, a template, a class without its end. */
export class IncompleteSnippet extends Error {
  override readonly name = 'IncompleteSnippet'
}

const OPTIONS: Options = {
  ecmaVersion: 'latest',
  sourceType: 'module',
  allowAwaitOutsideFunction: true,
  ranges: true,
}

/** Accepts `export { a }` where an earlier snippet has declared `a`. */
class SnippetParser extends Parser {
  checkLocalExport(): void {}
}

/**
 * Parses TypeScript and strips types and `export`, except for re-exports. Line numbers are preserved.
 * @throws IncompleteSnippet, or SYNTAX_ERROR with the line
 */
export function parseSnippet(source: string, file: string): { text: string; program: Program } {
  const { stripped, program } = parseTypeScript(source.replace(/^#!/, '//'), file)
  const text = withoutExports(stripped, program)
  return { text, program: text === stripped ? program : parsed(text, file) }
}

/** False for code that is merely unfinished. */
export function hasSyntaxError(source: string): boolean {
  try {
    parseTypeScript(source, '')
    return false
  } catch (error) {
    return !(error instanceof IncompleteSnippet)
  }
}

/** Whether a line belongs to the last statement of the source. Its first token decides, so it may be unfinished. */
export function continuesStatement(source: string, line: string): boolean {
  // Such a semicolon only guards the bracket after it.
  if (line.startsWith(';')) return false
  if (!beginsStatement('', 0, line)) return true
  try {
    const { stripped, program } = parseTypeScript(source, '')
    // A function's head alone is an overload signature, which is stripped. Its body may follow.
    const hasOnlyTypes = stripped !== source && program.body.every(({ type }) => type === 'EmptyStatement')
    return hasOnlyTypes || !beginsStatement(stripped, program.body.length, line)
  } catch (error) {
    return error instanceof IncompleteSnippet
  }
}

/** Whether the parser has finished all statements of `before` when it accepts the first token of the line. */
function beginsStatement(before: string, statements: number, line: string): boolean {
  // The parser appends to this program, so its progress is known even if the line has types or errors.
  const program = SnippetParser.parse('', OPTIONS)
  let finished: number | undefined
  const onToken = ({ start }: { start: number }): void => {
    if (start >= before.length) finished ??= program.body.length
  }
  orUndefined(() => SnippetParser.parse(before + line, { ...OPTIONS, program, onToken }))
  return finished === statements
}

function parseTypeScript(source: string, file: string): { stripped: string; program: Program } {
  const plain = asJavaScript(source, file)
  const stripped = plain === undefined ? withoutTypes(source, file) : source
  return { stripped, program: plain ?? parsed(stripped, file) }
}

/** Exported declarations become plain ones, and a default without a name becomes an expression. */
function withoutExports(text: string, { body }: Program): string {
  const edits = new Edits(text)
  const blank = (start: number, end: number, by = ';'): void =>
    edits.replace(start, end, by + text.slice(start + by.length, end).replaceAll(/[^\r\n]/g, ' '))
  for (const statement of body) {
    const { start, end } = statement
    if (statement.type === 'ExportNamedDeclaration' && statement.source == null) {
      blank(start, statement.declaration?.start ?? end)
    } else if (statement.type === 'ExportDefaultDeclaration') {
      const { declaration } = statement
      const isDeclaration =
        declaration.type === 'FunctionDeclaration' || declaration.type === 'ClassDeclaration'
      if (isDeclaration && declaration.id !== null) blank(start, declaration.start)
      else {
        blank(start, text.indexOf('default', start) + 'default'.length, ';(')
        edits.replace(text.endsWith(';', end) ? end - 1 : end, end, ');')
      }
    }
  }
  return edits.apply()
}

/** Fast path for code without types: the first use of Node's type stripper costs 15 MB and 200 ms. */
function asJavaScript(source: string, file: string): Program | undefined {
  // JavaScript would read `f<T>(x)` as two comparisons.
  if (source.includes('<') && /(?<!=)>/.test(source)) return undefined
  return orUndefined(() => parsed(source, file))
}

function withoutTypes(source: string, file: string): string {
  try {
    return stripTypeScriptTypes(source)
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    // The stripper blames `export` for any error in an exported interface, and for its missing end.
    const unexported = source.replaceAll(/\bexport(?= +interface\b)/g, '      ')
    if (unexported !== source) withoutTypes(unexported, file)
    // The stack starts with ':3', source lines and a caret. An unexpected end of input has no caret.
    const stack = error.stack ?? ''
    const [, text = '', mark = ''] = /\n(.*)\n( *\^+)/.exec(stack) ?? []
    const isAtEnd = /<?eof>?|Unterminated (?:template|block comment)/i.test(error.message) || mark === ''
    if (isAtEnd && !error.message.endsWith('or <eof>') && !error.message.includes('not supported')) {
      throw new IncompleteSnippet(error.message)
    }
    throw syntaxError(file, Number(/^:(\d+)\n/.exec(stack)?.[1] ?? 1), error.message, text, mark)
  }
}

function parsed(text: string, file: string): Program {
  try {
    return SnippetParser.parse(text, OPTIONS)
  } catch (error) {
    const {
      message,
      pos = 0,
      raisedAt = 0,
      loc,
    } = error as SyntaxError & {
      pos?: number
      raisedAt?: number
      loc?: { line: number; column: number }
    }
    const isOpen = /^Unterminated (?:template|comment)/.test(message)
    if (isOpen || pos >= text.trimEnd().length || raisedAt > text.length) throw new IncompleteSnippet(message)
    const line = loc?.line ?? 1
    const mark = `${' '.repeat(loc?.column ?? 0)}^`
    throw syntaxError(
      file,
      line,
      message.replace(/ \(\d+:\d+\)$/, ''),
      text.split('\n')[line - 1] ?? '',
      mark,
    )
  }
}

function syntaxError(file: string, line: number, reason: string, text: string, mark: string): ShoalError {
  return new ShoalError(
    'SYNTAX_ERROR',
    { file, line, reason },
    `line ${line}: ${reason}\n  ${text}\n  ${mark}`,
  )
}
