import type { AnyNode } from 'acorn'
import { childrenOf } from './free-variables.ts'
import { functionNode } from './function-source.ts'
import { callOf, simpleArrow } from './simple-syntax.ts'
import { statelessFunction } from './stateless.ts'

/** What a function does that only makes a pair of each item of a list, such as `([from, targets]) => targets.map(to => [to, from])`. */
export interface PairList {
  /**
   * The source of a function `(firsts, seconds, element)`, which puts the halves of the pairs into two arrays and gives their number.
   * Where it gives -1 or throws, the function itself has to be called.
   */
  source: string
}

const OPERATIONS = /^(Binary|Logical|Conditional)Expression$/

/** Recognises such a function by its text. Undefined for all other functions, and in doubt. */
export function pairListOf(closure: Uint8Array): PairList | undefined {
  const { form, source = '' } = statelessFunction(closure) ?? {}
  // The names in the new source begin with `$`.
  if (form !== 'expression' || !source.includes('.map(') || source.includes('$')) return undefined
  const outer = simpleArrow(functionNode(source))
  const call = outer && callOf(outer.result, 'map')
  const inner = simpleArrow(call?.argument)
  if (outer === undefined || call === undefined || inner?.result.type !== 'ArrayExpression') return undefined
  const [first, second, ...more] = inner.result.elements
  if (!first || !second || more.length > 0 || !onlyComputes(call.object, outer.names)) return undefined
  if (![first, second].every(half => onlyComputes(half, [...outer.names, ...inner.names]))) return undefined
  const text = ({ start, end }: AnyNode): string => source.slice(start, end)
  return {
    source:
      `(($Array,$map)=>($firsts,$seconds,$element)=>{${binding(outer.parameter, '$element', text)}` +
      `const $list=(${text(call.object)});if($list.map!==$map||$list.constructor!==$Array)return -1;` +
      `const $count=$list.length;for(let $i=0;$i<$count;$i++){const $item=$list[$i];if($item===void 0)return -1;` +
      `${binding(inner.parameter, '$item', text)}$firsts[$i]=(${text(first)});$seconds[$i]=(${text(second)})}` +
      `return $count})(Array,Array.prototype.map)`,
  }
}

/** Declares the variables of a parameter. It takes only arrays apart: an iterator could not be read a second time. */
function binding(pattern: AnyNode, value: string, text: (node: AnyNode) => string): string {
  if (pattern.type === 'ArrayPattern') {
    const parts = pattern.elements.map((part, i) =>
      part === null ? '' : binding(part, `${value}[${i}]`, text),
    )
    return `if(!$Array.isArray(${value}))return -1;${parts.join('')}`
  }
  if (pattern.type === 'ObjectPattern')
    return `if(${value}==null)return -1;${pattern.properties.map(part => binding(part, value, text)).join('')}`
  if (pattern.type !== 'Property') return `const ${text(pattern)}=${value};`
  const member = pattern.key.type === 'Identifier' ? `.${text(pattern.key)}` : `[${text(pattern.key)}]`
  return binding(pattern.value, value + member, text)
}

/** Whether an expression has only these variables, their members, literals and operators. */
function onlyComputes(node: AnyNode, names: readonly string[]): boolean {
  if (node.type === 'Identifier') return names.includes(node.name)
  if (node.type === 'Literal') return true
  if (node.type === 'MemberExpression')
    return onlyComputes(node.object, names) && (!node.computed || onlyComputes(node.property, names))
  const isOperation =
    node.type === 'UnaryExpression' ? node.operator !== 'delete' : OPERATIONS.test(node.type)
  return isOperation && childrenOf(node).every(child => onlyComputes(child, names))
}
