import type { AnyNode, Function as FunctionLike } from 'acorn'
import type { FunctionNode } from './closure-graph.ts'
import { functionNode } from './function-source.ts'
import { statelessFunction } from './stateless.ts'

/** What a function does that only cuts a text into words, such as `line => line.toLowerCase().match(/\w+/g) ?? []`. */
export interface Tokeniser {
  /** The source of a function that gives the text to cut: `(line)=>(line.toLowerCase())`. It may run twice. */
  textSource: string
  /** Whether a UTF-16 unit belongs to words. Undefined when that depends on its neighbour. */
  isLetter(unit: string): boolean | undefined
  /** Whether there is an empty word before a gap that begins the text, and behind one that ends it. */
  keepsEmptyEnds: boolean
  /** Whether there is an empty word between two units of a gap. */
  keepsEmptyInside: boolean
}

type Cutting = Omit<Tokeniser, 'textSource'> & { text: AnyNode }

/** A pattern of one character (a class, an escape, or a plain one), perhaps with a `+`. */
const ONE_CHARACTER = /^(\[(?:[^\\\]]|\\.)*\]|\\[dDsSwWt.|]|\\[pP]\{[\w=]+\}|[ ,;:-])(\+?)$/
/** The ways to write that a word is not empty. */
const NOT_EMPTY = /^(Boolean|\(?(\w+)\s*\)?\s*=>\s*\2(\.length(\s*>\s*0)?|\s*!==?\s*(''|""))?)$/
const TEXT_METHODS: ReadonlySet<string> = new Set(
  'toLowerCase toUpperCase trim trimStart trimEnd normalize slice substring replace replaceAll split'.split(
    ' ',
  ),
)

/** Recognises a tokeniser by its text. Undefined for all other functions, and in doubt. */
export function tokeniserOf(closure: Uint8Array): Tokeniser | undefined {
  const node = statelessFunction(closure)
  if (node === undefined || !mayCut(node)) return undefined
  const textOf = ({ start, end }: AnyNode): string => node.source.slice(start, end)
  const fn = functionNode(node.source)
  if (fn === undefined || fn.async || fn.generator || fn.params.length !== 1) return undefined
  const parameter = fn.params[0]!
  const result = resultOf(fn)
  const cutting = result && cuttingOf(result, textOf)
  if (cutting === undefined) return undefined
  const { text, ...rules } = cutting
  if (!onlyReads(text, namesOf(parameter) ?? [])) return undefined
  return { ...rules, textSource: `(${textOf(parameter)})=>(${textOf(text)})` }
}

function mayCut({ form, captures, source }: FunctionNode): boolean {
  return form === 'expression' && captures.length === 0 && /\b(split|match)\b/.test(source)
}

function resultOf({ body }: FunctionLike): AnyNode | undefined {
  if (body.type !== 'BlockStatement') return body
  const [only, ...others] = body.body
  return only?.type === 'ReturnStatement' && others.length === 0 ? (only.argument ?? undefined) : undefined
}

function cuttingOf(node: AnyNode, textOf: (node: AnyNode) => string): Cutting | undefined {
  if (node.type === 'LogicalExpression') {
    const isOrNone = node.operator !== '&&' && textOf(node.right) === '[]'
    return isOrNone ? matching(node.left) : undefined
  }
  const filter = callOf(node, 'filter')
  if (filter === undefined) return splitting(node)
  const cutting = NOT_EMPTY.test(textOf(filter.argument)) ? cuttingOf(filter.object, textOf) : undefined
  return cutting && { ...cutting, keepsEmptyEnds: false, keepsEmptyInside: false }
}

/** `text.match(/[a-z]+/g)` */
function matching(node: AnyNode): Cutting | undefined {
  const call = callOf(node, 'match')
  const pattern = call && patternOf(call.argument)
  if (call === undefined || pattern === undefined || !pattern.isGlobal || !pattern.repeats) return undefined
  return { text: call.object, isLetter: pattern.matches, keepsEmptyEnds: false, keepsEmptyInside: false }
}

/** `text.split(' ')`, `text.split(/\s+/)` */
function splitting(node: AnyNode): Cutting | undefined {
  const call = callOf(node, 'split')
  const pattern = call && patternOf(call.argument)
  if (call === undefined || pattern === undefined) return undefined
  const isLetter = (unit: string): boolean | undefined => {
    const isGap = pattern.matches(unit)
    return isGap === undefined ? undefined : !isGap
  }
  return { text: call.object, isLetter, keepsEmptyEnds: true, keepsEmptyInside: !pattern.repeats }
}

interface Pattern {
  matches: (unit: string) => boolean | undefined
  repeats: boolean
  isGlobal: boolean
}

function patternOf(node: AnyNode): Pattern | undefined {
  if (node.type !== 'Literal') return undefined
  const { value } = node
  if (typeof value === 'string' && value.length === 1) {
    return { matches: unit => unit === value, repeats: false, isGlobal: false }
  }
  if (!(value instanceof RegExp) || /[^gimsu]/.test(value.flags)) return undefined
  const [, character, plus] = ONE_CHARACTER.exec(value.source) ?? []
  // Without the flag `u`, \p{L} stands for four characters.
  if (character === undefined || (character.endsWith('}') && !value.unicode)) return undefined
  const one = new RegExp(character, value.flags.replace('g', ''))
  return {
    matches: unit => (value.unicode && !unit.isWellFormed() ? undefined : one.test(unit)),
    repeats: plus === '+',
    isGlobal: value.global,
  }
}

/** `object.method(argument)` */
function callOf(node: AnyNode, method: string): { object: AnyNode; argument: AnyNode } | undefined {
  if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return undefined
  if (memberName(node.callee) !== method || node.arguments.length !== 1) return undefined
  return { object: node.callee.object, argument: node.arguments[0]! }
}

function memberName(node: AnyNode): string {
  return node.type === 'MemberExpression' && !node.computed && node.property.type === 'Identifier'
    ? node.property.name
    : ''
}

/** Whether an expression only takes members of these variables, and calls methods of texts with literals. */
function onlyReads(node: AnyNode, names: readonly string[]): boolean {
  if (node.type === 'Identifier') return names.includes(node.name)
  if (node.type === 'MemberExpression') {
    return (!node.computed || node.property.type === 'Literal') && onlyReads(node.object, names)
  }
  if (node.type !== 'CallExpression' || !TEXT_METHODS.has(memberName(node.callee))) return false
  return node.arguments.every(({ type }) => type === 'Literal') && onlyReads(node.callee, names)
}

/** The variables of `line`, `{ text }` or `[, text]`. Undefined for a parameter that computes anything. */
function namesOf(node: AnyNode): string[] | undefined {
  if (node.type === 'Identifier') return [node.name]
  if (node.type === 'Property') return node.computed ? undefined : namesOf(node.value)
  if (node.type !== 'ArrayPattern' && node.type !== 'ObjectPattern') return undefined
  const parts = node.type === 'ArrayPattern' ? node.elements : node.properties
  const names = parts.map(part => (part === null ? [] : namesOf(part)))
  return names.every(each => each !== undefined) ? names.flat() : undefined
}
