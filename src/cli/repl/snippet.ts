import { stripTypeScriptTypes } from 'node:module'
import { parse, type AnyNode, type Pattern, type Program } from 'acorn'
import { ShoalError } from '../../base/errors.ts'

/** Typed code, ready to run as a script in the global scope. */
export interface Snippet {
  code: string
  /** True when the code awaits at its top level. Then its value is a promise. */
  isAsync: boolean
  /** False when it ends with a declaration or a loop, whose value is that of some statement before or inside. */
  hasValue: boolean
  /** The global variables that it sets by declarations and imports. */
  names: string[]
}

/**
 * Key of a global function that a snippet takes when it begins. Whatever the snippet awaits at its top level passes through
 * that function, which ends the snippet by throwing.
 */
export const AWAITED = 'shoal.awaited'

/** Thrown when the code is not complete: an open bracket, a template, a class without its end. */
export class IncompleteSnippet extends Error {
  override readonly name = 'IncompleteSnippet'
}

type Statement = Program['body'][number]

const WITHOUT_VALUE = /Declaration|For|While/

/**
 * Turns TypeScript into a script. Declarations at the top level become global variables, so that they can be declared
 * again. Imports become `await import()`, and `await` works anywhere. Lines keep their numbers.
 * @throws IncompleteSnippet, or SYNTAX_ERROR with the line
 */
export function snippetOf(source: string, file: string): Snippet {
  // A brace at the start of a line opens a block in JavaScript. Whoever types one means an object.
  if (/^\s*\{/.test(source) && !/;\s*$/.test(source)) {
    try {
      return scriptOf(`(${source.trimEnd()})`, file)
    } catch {
      // It was a block.
    }
  }
  return scriptOf(source, file)
}

function scriptOf(source: string, file: string): Snippet {
  const plain = asJavaScript(source, file)
  const text = plain === undefined ? withoutTypes(source, file) : source
  const program = plain ?? parsed(text, file)
  const waits = waitsIn(program)
  const isAsync = waits.length > 0 || program.body.some(({ type }) => type === 'ImportDeclaration')
  const last = program.body.at(-1)
  const names = program.body.flatMap(declaredBy)
  const facts = { isAsync, hasValue: !WITHOUT_VALUE.test(last?.type ?? ''), names }
  const edits = new Edits(text)
  if (!isAsync) {
    for (const statement of program.body) redeclare(statement, edits)
    return { code: edits.apply(), ...facts }
  }
  // Gates close before all other edits and open after them, so that they lie innermost.
  const gates = waits.flatMap(gateOf)
  for (const { around, close } of gates.toReversed()) edits.insert(around.end, close)
  const early = calledEarly(program, text)
  for (const statement of program.body) if (!early.includes(statement)) assign(statement, edits)
  const hoisted = early.flatMap(declaredBy).map(name => `globalThis.${name} = ${name}; `)
  if (last?.type === 'ExpressionStatement') {
    // The value is wrapped in an object. Else a promise that is the value would be awaited, too.
    edits.insert(last.start, 'return { value: (')
    // Parentheses around the expression lie in the statement, but not in `last.expression`.
    const end = text.endsWith(';', last.end) ? last.end - 1 : last.end
    edits.replace(end, last.end, ') }')
  }
  for (const { around, open } of gates) edits.insert(around.start, open)
  const declared = names.length === 0 ? '' : `var ${names.join(', ')}; `
  const gate = `globalThis[Symbol.for('${AWAITED}')] ?? (value => value)`
  return {
    code: `${declared}(async $awaited => { ${hoisted.join('')}${edits.apply()}\n})(${gate})`,
    ...facts,
  }
}

/**
 * The functions that are declared below code which may call them. They stay declarations, which JavaScript hoists. All others
 * become assignments, so that their callers see it when a later snippet declares them again.
 */
function calledEarly({ body }: Program, text: string): Statement[] {
  const wordsOf = ({ start, end }: Statement): string[] =>
    text.slice(start, end).split(/[^\p{ID_Continue}$]+/u)
  const functions = new Map(
    body.flatMap(each => (each.type === 'FunctionDeclaration' ? [[each.id.name, each]] : [])),
  )
  const reached = new Set<Statement>()
  const reach = (statement: Statement | undefined): void => {
    if (statement === undefined || reached.has(statement)) return
    reached.add(statement)
    for (const word of wordsOf(statement)) reach(functions.get(word))
  }
  const early: Statement[] = []
  for (const statement of body) {
    if (statement.type !== 'FunctionDeclaration') reach(statement)
    else if (reached.has(statement)) early.push(statement)
  }
  return early
}

/** Parses code that has no types, for the first use of Node's type stripper costs 15 MB and a fifth of a second. */
function asJavaScript(source: string, file: string): Program | undefined {
  // JavaScript would read `f<T>(x)` as two comparisons.
  if (source.includes('<') && /(?<!=)>/.test(source)) return undefined
  try {
    return parsed(source, file)
  } catch {
    return undefined
  }
}

function withoutTypes(source: string, file: string): string {
  try {
    return stripTypeScriptTypes(source)
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    // ':3', some lines, a mark below the last: none when the culprit is the end.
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
    return parse(text, { ecmaVersion: 'latest', sourceType: 'module', allowAwaitOutsideFunction: true })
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

/** `const` and `let` become `var`, classes and functions stay: all may be declared again. */
function redeclare(statement: Statement, edits: Edits): void {
  if (statement.type === 'VariableDeclaration' && (statement.kind === 'const' || statement.kind === 'let')) {
    edits.replace(statement.start, statement.start + statement.kind.length, 'var')
    // `const { a } = …` needs its value; `let a` typed again must forget the old one.
    for (const { id, init } of statement.declarations) if (init == null) edits.insert(id.end, ' = undefined')
  }
  if (statement.type === 'ClassDeclaration') {
    edits.insert(statement.start, `var ${statement.id.name} = `)
    edits.insert(statement.end, ';')
  }
}

/** Turns declarations inside the async function into assignments to variables outside. */
function assign(statement: Statement, edits: Edits): void {
  switch (statement.type) {
    case 'VariableDeclaration': {
      if (statement.kind === 'using' || statement.kind === 'await using') return
      edits.replace(statement.start, statement.start + statement.kind.length, ';(')
      for (const { id, init } of statement.declarations) {
        if (init == null) edits.insert(id.end, ' = undefined')
        // Without parentheses a pattern at the start of an expression would be read as an object.
        else if (id.type !== 'Identifier') {
          edits.insert(id.start, '(')
          edits.insert(init.end, ')')
        }
      }
      edits.insert(statement.declarations.at(-1)!.end, ')')
      return
    }
    case 'ClassDeclaration':
    case 'FunctionDeclaration':
      edits.insert(statement.start, `;${statement.id.name} = `)
      edits.insert(statement.end, ';')
      return
    case 'ImportDeclaration': {
      const parts: string[] = []
      let whole = ''
      for (const { type, local, ...rest } of statement.specifiers) {
        if (type === 'ImportNamespaceSpecifier') whole = `${local.name} = `
        else parts.push(`${importedName(rest)}: ${local.name}`)
      }
      const attributes = statement.attributes.map(attribute => edits.textOf(attribute)).join(', ')
      const module = `await import(${statement.source.raw ?? ''}, { with: { ${attributes} } })`
      const lineEnds = edits.textOf(statement).replaceAll(/[^\n]/g, '')
      const code =
        parts.length === 0 ? `;(${whole}${module})` : `;({ ${parts.join(', ')} } = ${whole}${module})`
      edits.replace(statement.start, statement.end, `${code};${lineEnds}`)
      return
    }
    default:
  }
}

function importedName(specifier: object): string {
  if (!('imported' in specifier)) return 'default'
  const imported = specifier.imported as { type: string; name?: string; raw?: string }
  return imported.name ?? imported.raw ?? 'default'
}

function declaredBy(statement: Statement): string[] {
  switch (statement.type) {
    case 'VariableDeclaration':
      return statement.kind.endsWith('using') ? [] : statement.declarations.flatMap(({ id }) => namesIn(id))
    case 'ClassDeclaration':
    case 'FunctionDeclaration':
      return [statement.id.name]
    case 'ImportDeclaration':
      return statement.specifiers.map(({ local }) => local.name)
    default:
      return []
  }
}

function namesIn(pattern: Pattern): string[] {
  switch (pattern.type) {
    case 'Identifier':
      return [pattern.name]
    case 'ObjectPattern':
      return pattern.properties.flatMap(property =>
        namesIn(property.type === 'RestElement' ? property.argument : property.value),
      )
    case 'ArrayPattern':
      return pattern.elements.flatMap(element => (element === null ? [] : namesIn(element)))
    case 'RestElement':
      return namesIn(pattern.argument)
    case 'AssignmentPattern':
      return namesIn(pattern.left)
    default:
      return []
  }
}

/** The places outside of functions where the code awaits, outer ones first. */
function waitsIn(node: AnyNode): AnyNode[] {
  if (node.type.includes('Function')) return []
  const inner = Object.values(node).flat().filter(isNode).flatMap(waitsIn)
  const waits =
    node.type === 'AwaitExpression' ||
    (node.type === 'ForOfStatement' && node.await) ||
    (node.type === 'VariableDeclaration' && node.kind.endsWith('using'))
  return waits ? [node, ...inner] : inner
}

/** The call of AWAITED for a place that awaits. */
function gateOf(node: AnyNode): { around: AnyNode; open: string; close: string }[] {
  if (node.type === 'AwaitExpression') return [{ around: node, open: '$awaited(', close: ')' }]
  return node.type === 'ForOfStatement' ? [{ around: node.body, open: '{ $awaited(); ', close: '}' }] : []
}

function isNode(value: unknown): value is AnyNode {
  return typeof value === 'object' && value !== null && 'type' in value && typeof value.type === 'string'
}

/** Collects changes to a text, by positions in the old text. */
class Edits {
  readonly #text: string
  readonly #changes: { start: number; end: number; text: string }[] = []

  constructor(text: string) {
    this.#text = text
  }

  textOf({ start, end }: { start: number; end: number }): string {
    return this.#text.slice(start, end)
  }

  insert(at: number, text: string): void {
    this.replace(at, at, text)
  }

  replace(start: number, end: number, text: string): void {
    this.#changes.push({ start, end, text })
  }

  apply(): string {
    let result = ''
    let at = 0
    // The sort is stable, so of two insertions at one place the first stays first.
    for (const { start, end, text } of this.#changes.toSorted((a, b) => a.start - b.start)) {
      result += this.#text.slice(at, start) + text
      at = end
    }
    return result + this.#text.slice(at)
  }
}
