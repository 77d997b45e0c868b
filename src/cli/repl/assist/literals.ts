import type { AnyNode } from 'acorn'

/** The value of a constant, or of an array or object of constants. Undefined for any other expression. */
export function literalOf(node: AnyNode | null): unknown {
  switch (node?.type) {
    case 'Literal':
      return node.value
    case 'TemplateLiteral':
      return node.expressions.length === 0 ? node.quasis[0]?.value.cooked : undefined
    case 'ArrayExpression': {
      const values = node.elements.map(literalOf)
      return values.includes(undefined) ? undefined : values
    }
    case 'ObjectExpression': {
      const entries = node.properties.map(each =>
        each.type === 'Property'
          ? [propertyName(each.key, each.computed), literalOf(each.value)]
          : [undefined],
      )
      return entries.some(entry => entry.includes(undefined)) ? undefined : Object.fromEntries(entries)
    }
    default:
      return undefined
  }
}

/** The name in `a.name`, `a['name']` or `{ name: 1 }`. Undefined if code computes it. */
export function propertyName(key: AnyNode, isComputed: boolean): string | undefined {
  const name = key.type === 'Identifier' && !isComputed ? key.name : literalOf(key)
  return typeof name === 'string' ? name : undefined
}
