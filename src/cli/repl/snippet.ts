import type { AnyNode, Expression, FunctionDeclaration, Identifier, Literal, Pattern, Program } from 'acorn'
import { childrenOf, freeVariables, type ColumnOf } from '../../rdd/index.ts'
import { assignmentsOf, type Assignment } from './assignments.ts'
import { Edits } from './edits.ts'
import type { ImportRequest } from './exports-of.ts'
import type { GlobalUse, Shadows } from './shadows.ts'
import { hasSyntaxError, IncompleteSnippet, parseSnippet } from './snippet-parser.ts'
import { RUNTIME } from './snippet-runtime.ts'

/** User input, rewritten to run as a script in the global scope. */
export interface Snippet {
  code: string
  /** The input without its types. An object literal is in parentheses, so that it parses as a program. */
  text: string
  /** Length of the generated code before the user's first line. */
  prefixLength: number
  /** Maps a position in the code after the prefix to its source column. */
  columnOf: ColumnOf
  /** True when the code awaits at its top level. Then its value is a promise. */
  isAsync: boolean
  /** False when it ends with a declaration or a loop, whose value is that of some statement before or inside. */
  hasValue: boolean
  /** The names of Node's globals that it declares or assigns. They must be in Shadows before it runs. */
  shadowed: string[]
  /** The globals that its functions use outside `with`. */
  globalUses: GlobalUse[]
  assignments: Assignment[]
}

type Statement = Program['body'][number]
type Import = Extract<
  Statement,
  { type: 'ImportDeclaration' | 'ExportNamedDeclaration' | 'ExportAllDeclaration' }
>

const WITHOUT_VALUE = /Declaration|For|While|Empty/
const WITH_SHADOWS = 'with ($shoal.shadows) {'

/**
 * Turns TypeScript into a script. Declarations at the top level become assignments to global variables or to shadows, so that
 * they can be declared again. Imports become `await import()`, and `await` works anywhere. Lines keep their numbers.
 * @throws IncompleteSnippet, or SYNTAX_ERROR with the line
 */
export function snippetOf(source: string, file: string, shadows: Shadows): Snippet {
  // A leading brace opens a block in JavaScript, but at a prompt it usually means an object literal.
  if (/^\s*\{/.test(source) && !/;\s*$/.test(source)) {
    try {
      const script = scriptOf(`(${source.trimEnd()}\n)`, file, shadows)
      return { ...script, columnOf: (line, column) => script.columnOf(line, column) - (line === 1 ? 1 : 0) }
    } catch {
      // It is a block, unless it is only valid as the beginning of an object.
      if (hasSyntaxError(source) && !hasSyntaxError(`(${source}`)) throw new IncompleteSnippet('open object')
    }
  }
  return scriptOf(source, file, shadows)
}

function scriptOf(source: string, file: string, shadows: Shadows): Snippet {
  const { text, program } = parseSnippet(source, file)
  const { body } = program
  const last = body.at(-1)
  const kept = keepLastUsing(last)
  const waits = waitsIn(program)
  const isAsync = waits.length > 0 || body.some(isImport)
  const { shadowed, scoped } = shadowingOf(body, shadows)
  // A block around a `using` would dispose of its value at once.
  const isScopedWhole = scoped.size > 0 && body.some(isUsing)
  const unscoped = isScopedWhole ? [] : body.filter(each => !scoped.has(each) && !isImport(each))

  const edits = new Edits(text)
  // The `awaited` wrappers are closed before all other edits and opened after them, so that they nest innermost.
  const gates = waits.flatMap(gateOf)
  for (const { around, close } of gates.toReversed()) edits.insert(around.end, close)
  let hoisted = ''
  for (const statement of body) {
    const { start, end } = statement
    const closers: string[] = []
    const enclose = (open: string): void => {
      edits.insert(start, `;${open}`)
      closers.push('}')
    }
    if (statement.type === 'FunctionDeclaration') {
      // JavaScript hoists this wrapper. It is a generator, because a plain function would leak out of a block.
      enclose(`function* $hoisted${start}() {`)
      hoisted += `void $hoisted${start}().next(); `
    }
    if (scoped.has(statement) && !isScopedWhole) enclose(WITH_SHADOWS)
    if (isImport(statement)) edits.replace(start, end, importOf(statement, source, text, file))
    else if (isAsync && statement === last && statement.type === 'ExpressionStatement') {
      // The value is wrapped in an object. Else a promise that is the value would be awaited, too.
      edits.insert(start, ';return { value: (')
      // Enclosing parentheses belong to the statement's range, but not to that of its `expression`.
      edits.replace(text.endsWith(';', end) ? end - 1 : end, end, ') }')
    } else assign(statement, text, edits)
    if (statement === last) for (const name of kept) edits.insert(end, `$shoal.resources.use(${name});`)
    edits.insert(end, closers.join(''))
  }
  for (const { around, open } of gates) edits.insert(around.start, open)

  const globals = body.flatMap(declaredBy).filter(name => !shadows.isReserved(name))
  const runtime = `this[Symbol.for('${RUNTIME}')]`
  const prefix = [
    globals.length === 0 ? '' : `var ${globals.join(', ')}; `,
    isAsync ? '(async $shoal => { ' : `{ const $shoal = ${runtime}; `,
    isScopedWhole ? WITH_SHADOWS : '',
    hoisted,
  ].join('')
  return {
    code: `${prefix}${edits.apply()}\n${isScopedWhole ? '}' : ''}${isAsync ? `})(${runtime})` : '}'}`,
    text,
    prefixLength: prefix.length,
    columnOf: (line, column) => edits.oldColumn(line, column),
    isAsync,
    hasValue: !WITHOUT_VALUE.test(last?.type ?? ''),
    shadowed,
    globalUses: unscoped.flatMap(statement => globalUsesOf(statement, file, shadows)),
    assignments: body.flatMap(assignmentsOf),
  }
}

/**
 * A `using` at the end of a snippet is meant for the snippets that follow, as when a program is pasted. This makes it a
 * constant of the session.
 * @returns its names
 */
function keepLastUsing(last: Statement | undefined): string[] {
  if (last?.type !== 'VariableDeclaration' || !isUsing(last)) return []
  last.kind = 'const'
  return declaredBy(last)
}

/** Finds the names of Node's globals that the statements set, and the statements that must see shadows. */
function shadowingOf(body: Statement[], shadows: Shadows): { shadowed: string[]; scoped: Set<Statement> } {
  const all = body.map(statement => {
    const uses = isImport(statement) ? [] : [...freeVariables(statement).uses]
    const assigned = uses.filter(([, use]) => use.assigned).map(([name]) => name)
    const names = [...declaredBy(statement), ...varsIn(statement), ...assigned]
    return { statement, uses, sets: names.filter(name => shadows.isReserved(name)) }
  })
  const shadowed = all.flatMap(({ sets }) => sets)
  const scoped = all.filter(
    ({ uses, sets }) =>
      sets.length > 0 || uses.some(([name, use]) => shadowed.includes(name) || shadows.mayMean(name, use)),
  )
  return { shadowed, scoped: new Set(scoped.map(({ statement }) => statement)) }
}

/** Only functions count, because the rest of a statement has run before any later declaration. */
function globalUsesOf(statement: Statement, file: string, shadows: Shadows): GlobalUse[] {
  const free = freeVariables(statement).uses
  return functionsIn(statement)
    .flatMap(fn => [...freeVariables(fn).uses])
    .filter(([name]) => free.has(name) && shadows.isReserved(name))
    .map(([name, { whole, members }]) => ({ name, file, whole, members }))
}

/** The outermost functions and classes. */
function functionsIn(node: AnyNode): (Expression | Statement)[] {
  if (node.type === 'FunctionDeclaration' || node.type === 'ClassDeclaration') return node.id ? [node] : []
  if (node.type === 'FunctionExpression' || node.type === 'ArrowFunctionExpression') return [node]
  return node.type === 'ClassExpression' ? [node] : childrenOf(node).flatMap(functionsIn)
}

/** Turns a declaration into assignments. */
function assign(statement: Statement, text: string, edits: Edits): void {
  if (statement.type === 'VariableDeclaration' && !isUsing(statement)) {
    const { start, kind, declarations } = statement
    const [keyword = ''] = /^(?:await\s+)?[a-z]+/.exec(text.slice(start, statement.end)) ?? []
    edits.replace(start, start + keyword.length, ';void (')
    // `let a` typed again must forget the old value.
    for (const { id, init } of declarations)
      if (init == null && kind === 'let') edits.insert(id.end, ' = void 0')
    edits.insert(declarations.at(-1)!.end, ');')
  } else if (statement.type === 'ClassDeclaration' || statement.type === 'FunctionDeclaration') {
    const { id, start, end } = statement
    edits.insert(start, `;void (${id.name} = `)
    // The name of a function expression would hide the variable, and `fib = memoised(fib)` would miss the inner calls.
    if (statement.type === 'FunctionDeclaration' && isRecursive(statement))
      edits.replace(id.start, id.end, ' '.repeat(id.end - id.start))
    edits.insert(end, ');')
  }
}

function isRecursive(declaration: FunctionDeclaration): boolean {
  return freeVariables(declaration).uses.has(declaration.id.name)
}

/** The code for an import. A re-export loads and checks its module likewise, but declares nothing. */
function importOf(statement: Import, source: string, text: string, file: string): string {
  const specifier = String(statement.source?.value)
  const names: ImportRequest['names'] = []
  const targets: string[] = []
  const types: string[] = []
  for (const each of 'specifiers' in statement ? statement.specifiers : []) {
    if (each.type === 'ExportSpecifier') {
      names.push(nameOf(each.local))
      continue
    }
    const { name } = each.local
    const exported = each.type === 'ImportSpecifier' ? nameOf(each.imported) : 'default'
    names.push(each.type === 'ImportNamespaceSpecifier' ? null : exported)
    targets.push(name)
    if (countOf(name, source) > 1 && countOf(name, text) === 1) types.push(exported)
  }
  const line = text.slice(0, statement.start).split('\n').length
  const request: ImportRequest = { specifier, names, types, file, line }
  const attributes = statement.attributes.map(({ start, end }) => text.slice(start, end)).join(', ')
  const module = `await import(${JSON.stringify(specifier)}, { with: { ${attributes} } })`
  const lineEnds = text.slice(statement.start, statement.end).replaceAll(/[^\n]/g, '')
  return `;[${targets.join(', ')}] = $shoal.exportsOf(${module}, ${JSON.stringify(request)});${lineEnds}`
}

function nameOf(name: Identifier | Literal): string {
  return name.type === 'Identifier' ? name.name : String(name.value)
}

function countOf(word: string, text: string): number {
  return text.split(/[^\p{ID_Continue}$]+/u).filter(each => each === word).length
}

/** Of the exports, the parser has left only those that name a module. */
function isImport(statement: Statement): statement is Import {
  return 'source' in statement
}

function isUsing(node: AnyNode): boolean {
  return node.type === 'VariableDeclaration' && node.kind.endsWith('using')
}

/** The `var`s outside of functions, also those in blocks and loops. */
function varsIn(node: AnyNode): string[] {
  if (/Function|Class/.test(node.type)) return []
  return node.type === 'VariableDeclaration' && node.kind === 'var'
    ? declaredBy(node)
    : childrenOf(node).flatMap(varsIn)
}

function declaredBy(statement: Statement): string[] {
  switch (statement.type) {
    case 'VariableDeclaration':
      return isUsing(statement) ? [] : statement.declarations.flatMap(({ id }) => namesIn(id))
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

/** The top-level awaits, outermost first. */
function waitsIn(node: AnyNode): AnyNode[] {
  if (node.type.includes('Function')) return []
  const inner = childrenOf(node).flatMap(waitsIn)
  const waits =
    node.type === 'AwaitExpression' || (node.type === 'ForOfStatement' && node.await) || isUsing(node)
  return waits ? [node, ...inner] : inner
}

/**
 * Wraps an await in a call of `awaited`, where an interrupt can stop the snippet. The outer await keeps that call out of
 * V8's messages, which quote the code, as in "(intermediate value).get is not a function".
 */
function gateOf(node: AnyNode): { around: AnyNode; open: string; close: string }[] {
  if (node.type === 'AwaitExpression') return [{ around: node, open: 'await $shoal.awaited(', close: ')' }]
  return node.type === 'ForOfStatement'
    ? [{ around: node.body, open: '{ $shoal.awaited(); ', close: '}' }]
    : []
}
