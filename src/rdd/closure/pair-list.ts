import type { AnyNode } from 'acorn'
import { childrenOf } from './free-variables.ts'
import { functionNode } from './function-source.ts'
import { callOf, simpleArrow } from './simple-syntax.ts'
import { statelessFunction } from './stateless.ts'

/** What a function does that only makes a pair of each item of a list, such as `([from, targets]) => targets.map(to => [to, from])`. */
export interface PairList {
  /**
   * The source of a function `(firsts, seconds, element)`, which puts the halves of the pairs into two arrays and gives their number.
   * For an unusual list it gives `{ made }`, the result of the list's own `map`. It reads members as often as the user's function does.
   */
  source: string
}

/** The source of a function that takes items from an iterable as a pattern does. */
const FIRST_ITEMS = '(all,count)=>Iterator.from(all[Symbol.iterator]()).take(count).toArray()'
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
  // The inner function stands apart, since V8 would keep the variables that it captures on the heap.
  const variables = ['$list', ...outer.names].join(',')
  const plain = `return $plain(${variables});`
  return {
    source:
      `(($Array,$map,$items,$plain)=>($firsts,$seconds,$element)=>{${binding(outer.parameter, '$element', text)}` +
      `const $list=(${text(call.object)});if(!$Array.isArray($list)||$list.map!==$map||$list.constructor!==$Array)${plain}` +
      `const $count=$list.length;for(let $i=0;$i<$count;$i++)if($list[$i]===void 0)${plain}` +
      `for(let $i=0;$i<$count;$i++){${binding(inner.parameter, '$list[$i]', text)}` +
      `$firsts[$i]=(${text(first)});$seconds[$i]=(${text(second)})}return $count})` +
      `(Array,Array.prototype.map,${FIRST_ITEMS},(${variables})=>({made:$list.map(${text(call.argument)})}))`,
  }
}

/** Declares the variables of a parameter. It reads arrays by position, which is much less code for V8 than their iterator is. */
function binding(pattern: AnyNode, value: string, text: (node: AnyNode) => string): string {
  const whole = `$${pattern.start}`
  if (pattern.type === 'ArrayPattern') {
    const parts = pattern.elements.map((part, i) =>
      part === null ? '' : binding(part, `${whole}[${i}]`, text),
    )
    return `let ${whole}=${value};if(!$Array.isArray(${whole}))${whole}=$items(${whole},${parts.length});${parts.join('')}`
  }
  return `const ${text(pattern)}=${value};`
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
