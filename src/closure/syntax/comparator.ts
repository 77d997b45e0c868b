import type { AnyNode } from 'acorn'
import { functionSyntax } from './function-syntax.ts'
import { isNullish, memberName } from './simple-syntax.ts'
import { sitesOf, type Site } from './sites.ts'

/** How a function treats its second parameter. An `optional` one is tested, as in `scale ?? 1`, while the first is not. */
export function secondParameterOf(text: string): 'unused' | 'optional' | 'needed' | 'unclear' {
  const parsed = functionSyntax(text)
  if (parsed === undefined) return 'unclear'
  const { syntax, variables } = parsed
  const [first, second] = syntax.params
  if (second?.type !== 'Identifier') return 'needed'
  const sites = sitesOf(syntax)
  const usesOf = (parameter: AnyNode | undefined): Site[] => {
    const variable = parameter && variables.get(parameter)
    return sites.filter(({ node }) => variable && node !== parameter && variables.get(node) === variable)
  }
  const uses = usesOf(second)
  if (uses.length === 0) return 'unused'
  if (!uses.some(isTested)) return uses.every(use => mayBeOption(use, usesOf(first))) ? 'unclear' : 'needed'
  return usesOf(first).some(isTested) ? 'unclear' : 'optional'
}

/** Whether a call takes it beside the row, as in `parseInt(text, radix)` or `n.toFixed(digits)`. */
function mayBeOption({ node, parent }: Site, rowUses: readonly Site[]): boolean {
  const call = parent?.node
  if (call?.type !== 'CallExpression' && call?.type !== 'NewExpression') return false
  const place = call.arguments.findIndex(each => each === node)
  if (place < 0 || /^(localeCompare|compare|compareTo)$/.test(memberName(call.callee))) return false
  return place > 0 || rowUses.some(use => call.start <= use.node.start && use.node.end <= call.end)
}

function isTested({ node, parent }: Site): boolean {
  const around = parent?.node
  if (around === undefined) return false
  if (around.type === 'UnaryExpression') return around.operator === '!' || around.operator === 'typeof'
  if (around.type === 'AssignmentExpression') return around.left === node
  if (around.type === 'BinaryExpression') return [around.left, around.right].some(isNullish)
  if (around.type === 'SpreadElement') return parent?.parent?.node.type === 'ObjectExpression'
  if ('optional' in around) return around.optional
  return around.type === 'LogicalExpression' || ('test' in around && around.test === node)
}
