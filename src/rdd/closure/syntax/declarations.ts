import type { AnyNode, Pattern } from 'acorn'

export function childrenOf(node: AnyNode): AnyNode[] {
  return Object.values(node).flat().filter(isNode)
}

function isNode(value: unknown): value is AnyNode {
  return typeof value === 'object' && value !== null && 'type' in value && typeof value.type === 'string'
}

/** Gives the names that a pattern binds or assigns. Members (`a.b = 1`) bind none. */
export function boundNames(pattern: AnyNode | null): string[] {
  if (pattern?.type === 'Identifier') return [pattern.name]
  if (pattern?.type === 'AssignmentPattern') return boundNames(pattern.left)
  if (pattern?.type === 'RestElement') return boundNames(pattern.argument)
  if (pattern?.type === 'ArrayPattern') return pattern.elements.flatMap(boundNames)
  if (pattern?.type !== 'ObjectPattern') return []
  return pattern.properties.flatMap(p => boundNames(p.type === 'RestElement' ? p.argument : p.value))
}

export function declarePattern(pattern: Pattern, names: Set<string>): void {
  for (const name of boundNames(pattern)) names.add(name)
}

/** Declares the let, const, class and (strict mode) function declarations of one block. */
export function declareLexical(statements: readonly AnyNode[], names: Set<string>): void {
  for (const statement of statements) {
    if (statement.type === 'VariableDeclaration' && statement.kind !== 'var') {
      for (const declarator of statement.declarations) declarePattern(declarator.id, names)
    }
    const named = statement.type === 'FunctionDeclaration' || statement.type === 'ClassDeclaration'
    if (named && statement.id) names.add(statement.id.name)
  }
}

/** Declares every `var` below a node. Does not look into functions and classes. */
export function declareVars(node: AnyNode, names: Set<string>): void {
  if (node.type === 'VariableDeclaration' && node.kind === 'var') {
    for (const declarator of node.declarations) declarePattern(declarator.id, names)
  }
  for (const child of childrenOf(node)) if (!/Function|Class/.test(child.type)) declareVars(child, names)
}
