import type { AnyNode, CallExpression } from 'acorn'
import { generateFunction } from '../../rows/codec/generated-function.ts'
import type { FunctionNode } from '../closure-graph.ts'
import { childrenOf } from '../syntax/simple-syntax.ts'
import { functionNode } from '../syntax/function-source.ts'
import { sliceNumber, splitFields, splitNumbers } from './line-parsing.ts'

/** `line.split(',')`, perhaps with `.map(Number)` */
const SPLIT = /^([a-zA-Z_]\w*)\.split\((['"](?:[ ,;:|/]|\\t)['"])\)(\.map\(Number\))?$/
/** `Number(line.slice(…))` */
const SLICE = /^Number\(([a-zA-Z_]\w*)\.slice\(/
/** Any other use of the name may declare or assign it. */
const OTHER_NUMBER = /(?<!\.map\()\bNumber\b(?![(.])|function\W+Number\b/
/** A helper's name must fit into the call that it replaces. */
const HELPERS_MAX = 100

/** The rewrite of one call. */
interface Replacement {
  /** Follows the helper's name. */
  head: string
  /** The number of characters that the name and `head` overwrite. */
  length: number
  /** The helper's source, in which `$` is `quick`. For non-strings it falls back to the original call. */
  helper: string
  quick: Function
}

/**
 * Rewrites common line-parsing calls to equivalent fast paths, preserving source positions. Nested functions are left
 * alone, because the program may call their `toString`.
 * @returns The new source, and the helpers that it refers to.
 */
export function withQuickParsing(
  { source, form, captures }: FunctionNode,
  unique: string,
): { source: string; helpers: Map<string, unknown> } {
  const helpers = new Map<string, unknown>()
  const mayParse =
    form === 'expression' && /\.s(plit|lice)\(/.test(source) && !/(split|Number)\$/.test(source)
  const ownsNumber = OTHER_NUMBER.test(source) || captures.some(({ name }) => name === 'Number')
  const body = mayParse && !ownsNumber ? functionNode(source)?.body : undefined
  let changed = source
  const put = (at: number, text: string): void => {
    changed = changed.slice(0, at) + text + changed.slice(at + text.length)
  }
  const visit = (node: AnyNode): void => {
    if (/Function|Class/.test(node.type) || helpers.size === HELPERS_MAX) return
    const found = node.type === 'CallExpression' ? replacementOf(node, source) : undefined
    if (found === undefined) return childrenOf(node).forEach(visit)
    const name = `${found.quick === sliceNumber ? 'Number' : 'split'}$${helpers.size}`
    put(node.start, `${name}${found.head}`.padEnd(found.length))
    // `Number(line.slice(…))` ends with two brackets, and its replacement with one.
    put(node.end - 2, ' ')
    const make = generateFunction(['$'], `return ${found.helper}`, unique)
    helpers.set(name, Reflect.apply(make, undefined, [found.quick]))
  }
  if (body !== undefined) visit(body)
  return { source: changed, helpers }
}

/** V8 quotes calls in some messages, as in `split$0(...).foo is not a function`. */
export function withoutHelperNames(message: string): string {
  return message.replaceAll(/\b(split|Number)\$\d+(?=\(\.\.\.\))/g, '$1')
}

function replacementOf(call: CallExpression, source: string): Replacement | undefined {
  const text = source.slice(call.start, call.end)
  const [, line, gap, numbers] = SPLIT.exec(text) ?? []
  if (line !== undefined && isVariable(line)) {
    return {
      head: `(${line}`,
      length: text.length - 1,
      helper: `${line}=>typeof ${line}==='string'?$(${line},${gap}):${text}`,
      quick: numbers === undefined ? splitFields : splitNumbers,
    }
  }
  const [start, sliced] = SLICE.exec(text) ?? []
  const [slice] = call.arguments
  if (start === undefined || !isVariable(sliced!) || slice?.type !== 'CallExpression') return undefined
  const isWhole = slice.callee.end === call.start + start.length - 1 && slice.end === call.end - 1
  if (!isWhole || slice.arguments.some(({ type }) => type === 'SpreadElement')) return undefined
  const bounds = slice.arguments.map((_, i) => `$${i}`).join()
  return {
    head: `(${sliced},`,
    length: start.length,
    helper: `(${sliced},${bounds})=>typeof ${sliced}==='string'?$(${sliced},${bounds}):Number(${sliced}.slice(${bounds}))`,
    quick: sliceNumber,
  }
}

function isVariable(word: string): boolean {
  return !/^(this|super|null|true|false)$/.test(word)
}
