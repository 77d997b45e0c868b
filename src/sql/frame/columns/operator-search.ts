import { createRequire } from 'node:module'
import type { AnyNode, parseExpressionAt } from 'acorn'

/** The source of the first operator in a callback that takes a column as a truth value. No proxy can notice those. */
export function operatorOnColumn(source: string): string | undefined {
  const callback = /&&|\|\||[?!]|===|\bif\b/.test(source) ? parsed(source) : undefined
  if (callback === undefined || !('params' in callback)) return undefined
  const nodes = childrenOf(callback)
  for (const node of nodes) nodes.push(...childrenOf(node))
  const columns = new Set(callback.params.flatMap(namesIn))
  for (const { kind, declarations } of nodes.filter(node => node.type === 'VariableDeclaration'))
    for (const { id, init } of declarations) {
      const holdsColumn = kind === 'const' && init && isRootedAt(init, columns)
      for (const name of namesIn(id)) columns[holdsColumn ? 'add' : 'delete'](name)
    }
  // An inner function may use the same name for something else.
  const inner = nodes.flatMap(node => ('params' in node ? node.params.flatMap(namesIn) : []))
  for (const name of inner) columns.delete(name)
  const found = nodes.find(node => testedBy(node).some(operand => isRootedAt(operand, columns)))
  return found && source.slice(found.start, found.end)
}

/** The source of a method or a bound function is no expression. */
function parsed(source: string): AnyNode | undefined {
  const acorn: { parseExpressionAt: typeof parseExpressionAt } = createRequire(import.meta.url)('acorn')
  try {
    return acorn.parseExpressionAt(source, 0, { ecmaVersion: 'latest' })
  } catch {
    return undefined
  }
}

function testedBy(node: AnyNode): AnyNode[] {
  if (node.type === 'LogicalExpression') return [node.left]
  if (node.type === 'ConditionalExpression' || node.type === 'IfStatement') return [node.test]
  if (node.type === 'UnaryExpression' && node.operator === '!') return [node.argument]
  return node.type === 'BinaryExpression' && /^[=!]==$/.test(node.operator) ? [node.left, node.right] : []
}

function isRootedAt(node: AnyNode, columns: ReadonlySet<string>): boolean {
  if (node.type === 'MemberExpression') return isRootedAt(node.object, columns)
  if (node.type === 'CallExpression') return isRootedAt(node.callee, columns)
  return node.type === 'Identifier' && columns.has(node.name)
}

function namesIn(pattern: AnyNode): string[] {
  if (pattern.type === 'Identifier') return [pattern.name]
  return pattern.type === 'Property' ? namesIn(pattern.value) : childrenOf(pattern).flatMap(namesIn)
}

function childrenOf(node: AnyNode): AnyNode[] {
  return Object.values(node).flatMap(part => [part].flat().filter(child => typeof child?.type === 'string'))
}
