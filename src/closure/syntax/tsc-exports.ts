import type { AnyNode, AssignmentExpression, Program, VariableDeclarator } from 'acorn'
import { childrenOf, memberName } from './simple-syntax.ts'

/**
 * When tsc compiles a module to CommonJS, an exported variable `a` becomes the property `exports.a`. The analysis turns it
 * back into a top-level variable, with that expression as its name.
 */

export const EXPORT_PREFIX = 'exports.'

/** Babel writes the same mark on three lines, also when it adds coverage counters to the output of tsc. */
export function isTscOutput(text: string): boolean {
  return /^Object\.defineProperty\(exports, "__esModule", \{\s+value: true\s+\}\);/m.test(text)
}

/** Rewrites the tree in place. The first top-level assignment of an export becomes its declaration. */
export function declareExports(program: Program): void {
  const undeclared = new Set(renameExports(program))
  program.body = program.body.flatMap(withSeparateExports).flatMap((statement): Program['body'] => {
    if (statement.type !== 'ExpressionStatement') return [statement]
    const { expression } = statement
    const parts = expression.type === 'SequenceExpression' ? expression.expressions : [expression]
    if (!parts.every(isBinding)) return [statement]
    if (parts.every(isPreamble)) return []
    const declared = parts.flatMap(({ left }) => namesIn(left)).filter(name => undeclared.delete(name))
    if (declared.length === 0) return [statement]
    const declarations = parts.map(({ start, end, left, right }): VariableDeclarator => {
      return { type: 'VariableDeclarator', start, end, id: left, init: right }
    })
    return [
      { type: 'VariableDeclaration', kind: 'var', start: statement.start, end: statement.end, declarations },
    ]
  })
  // As `export let a`, which only functions assign.
  const nowhere = { start: 0, end: 0 }
  const declarations = [...undeclared].map((name): VariableDeclarator => {
    return { type: 'VariableDeclarator', ...nowhere, id: { type: 'Identifier', ...nowhere, name } }
  })
  program.body.unshift({ type: 'VariableDeclaration', kind: 'var', ...nowhere, declarations })
}

/** Babel exports a variable as `const a = exports.a = value`. That becomes `const a = value; exports.a = a`. */
function withSeparateExports(statement: Program['body'][number]): Program['body'] {
  const exported: Program['body'] = []
  for (const declarator of statement.type === 'VariableDeclaration' ? statement.declarations : []) {
    const { id } = declarator
    while (id.type === 'Identifier' && declarator.init && isBinding(declarator.init)) {
      const { left, right } = declarator.init
      if (left.type !== 'Identifier' || !left.name.startsWith(EXPORT_PREFIX)) break
      const place = { start: left.start, end: left.end }
      const expression = { ...declarator.init, ...place, right: { ...id, ...place } }
      exported.push({ type: 'ExpressionStatement', ...place, expression })
      declarator.init = right
    }
  }
  return [statement, ...exported]
}

/** @returns the new names */
function renameExports(node: AnyNode): string[] {
  const isOfExports =
    node.type === 'MemberExpression' && node.object.type === 'Identifier' && node.object.name === 'exports'
  if (!isOfExports || memberName(node) === '') return childrenOf(node).flatMap(renameExports)
  const name = EXPORT_PREFIX + memberName(node)
  Object.assign(node, { type: 'Identifier', name, object: undefined, property: undefined })
  return [name]
}

function isBinding(node: AnyNode): node is AssignmentExpression {
  return (
    node.type === 'AssignmentExpression' && node.operator === '=' && node.left.type !== 'MemberExpression'
  )
}

/** `exports.a = exports.b = void 0` */
function isPreamble(node: AnyNode): boolean {
  if (!isBinding(node)) return node.type === 'UnaryExpression' && node.operator === 'void'
  return isPreamble(node.right)
}

function namesIn(node: AnyNode): string[] {
  return node.type === 'Identifier' ? [node.name] : childrenOf(node).flatMap(namesIn)
}
