import type { AnyNode } from 'acorn'
import type { FunctionNode } from '../closure-graph.ts'
import type { FunctionSyntax } from '../syntax/function-syntax.ts'
import { callOf, memberName, namesOf, resultOf, simpleArrow } from '../syntax/simple-syntax.ts'
import { statelessFunction } from './captured-state.ts'
import { analysisOf } from './closure-analysis.ts'

/** Describes a function that only splits text into words, such as `line => line.toLowerCase().match(/\w+/g) ?? []`. */
export interface Tokeniser {
  /** The source of a function that returns the text to split: `(line)=>(line.toLowerCase())`. */
  textSource: string
  /** The source of a function that does the rest: `text=>(text.match(/\w+/g) ?? [])`. */
  wordsSource: string
  /** The first function's effect on each character of ASCII input. Undefined if it does more than change case. */
  change: ((unit: string) => string) | undefined
  /** Whether a UTF-16 unit belongs to words. Undefined when that depends on its neighbour. */
  isLetter(unit: string): boolean | undefined
  /** Whether a leading or trailing separator yields an empty word. */
  keepsEmptyEnds: boolean
  /** Whether adjacent separators yield an empty word. */
  keepsEmptyInside: boolean
}

type Cutting = Omit<Tokeniser, 'textSource' | 'wordsSource' | 'change'> & { text: AnyNode }

/** A pattern of one character (a class, an escape, or a plain one), perhaps with a `+`. */
const ONE_CHARACTER = /^(\[(?:[^\\\]]|\\.)*\]|\\[dDsSwWt.|]|\\[pP]\{[\w=]+\}|[ ,;:-])(\+?)$/
/** The ways to write that a word is not empty. */
const NOT_EMPTY = /^(Boolean|\(?(\w+)\s*\)?\s*=>\s*\2(\.length(\s*>\s*0)?|\s*!==?\s*(''|""))?)$/
const CHANGES: ReadonlyMap<string, (unit: string) => string> = new Map([
  ['', (unit: string) => unit],
  ['.toLowerCase()', unit => unit.toLowerCase()],
  ['.toUpperCase()', unit => unit.toUpperCase()],
])
const TEXT_METHODS: ReadonlySet<string> = new Set(
  'toLowerCase toUpperCase trim trimStart trimEnd normalize slice substring replace replaceAll split'.split(
    ' ',
  ),
)

/** Recognizes a tokenizer by its source, so the engine can substitute a scanner. Undefined unless it is certain. */
export function tokeniserOf(closure: Uint8Array): Tokeniser | undefined {
  const node = statelessFunction(closure)
  if (node === undefined || !mayCut(node)) return undefined
  const textOf = ({ start, end }: AnyNode): string => node.source.slice(start, end)
  const fn = rootTree(closure)
  if (fn === undefined || fn.async || fn.generator || fn.params.length !== 1) return undefined
  const parameter = fn.params[0]!
  const result = resultOf(fn)
  const cutting = result && cuttingOf(result, textOf)
  if (result === undefined || cutting === undefined) return undefined
  const { text, ...rules } = cutting
  if (!onlyReads(text, namesOf(parameter) ?? [])) return undefined
  const change =
    parameter.type === 'Identifier'
      ? CHANGES.get(textOf(text).slice(parameter.name.length).trim())
      : undefined
  const wordsSource = `text=>(${node.source.slice(result.start, text.start)}text${node.source.slice(text.end, result.end)})`
  return { ...rules, change, wordsSource, textSource: `(${textOf(parameter)})=>(${textOf(text)})` }
}

/** Whether a function is `word => [word, 1]`, with any literal. */
export function onlyKeys(closure: Uint8Array): boolean {
  const node = statelessFunction(closure)
  const fn = node?.form === 'expression' ? simpleArrow(rootTree(closure)) : undefined
  if (fn?.parameter.type !== 'Identifier' || fn.result.type !== 'ArrayExpression') return false
  const [key, value, ...more] = fn.result.elements
  return (
    key?.type === 'Identifier' &&
    key.name === fn.parameter.name &&
    value?.type === 'Literal' &&
    more.length === 0
  )
}

function rootTree(closure: Uint8Array): FunctionSyntax['syntax'] | undefined {
  const analysis = analysisOf(closure)
  return analysis.syntaxAt(analysis.root)?.syntax
}

function mayCut({ form, captures, source }: FunctionNode): boolean {
  return form === 'expression' && captures.length === 0 && /\b(split|match)\b/.test(source)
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

/** Whether an expression only reads members of these variables and calls string methods with literal arguments. */
function onlyReads(node: AnyNode, names: readonly string[]): boolean {
  if (node.type === 'Identifier') return names.includes(node.name)
  if (node.type === 'MemberExpression') {
    return (!node.computed || node.property.type === 'Literal') && onlyReads(node.object, names)
  }
  if (node.type !== 'CallExpression' || !TEXT_METHODS.has(memberName(node.callee))) return false
  return node.arguments.every(({ type }) => type === 'Literal') && onlyReads(node.callee, names)
}
