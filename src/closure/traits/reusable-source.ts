import type { AnyNode } from 'acorn'
import { setBounded } from '../../base/maps.ts'
import { childrenOf } from '../syntax/simple-syntax.ts'
import { analysisOrEmpty, type ClosureAnalysis } from './closure-analysis.ts'

const REMEMBERED_MAX = 256

/** Each stage of a job may ask about the same closure again. */
const sources = new WeakMap<Uint8Array, { text: string | undefined }>()
/** By source text, which each iteration of a loop has again. */
const constructs = new Map<string, boolean>()

/**
 * The text of all functions of a closure, without the values that they capture.
 * @returns Undefined if it defines a class or a constructor. Its instances have new hidden classes in each copy of the
 * closure, and code that has seen those of several copies is slower than new code.
 */
export function reusableSource(closure: Uint8Array): string | undefined {
  return sources.getOrInsertComputed(closure, () => {
    const analysis = analysisOrEmpty(closure)
    const text = analysis.functions.map(({ source }) => source).join('\n')
    const hasOwnPrototypes = analysis.nodes.some(node => 'proto' in node && node.proto?.kind === 'node')
    return { text: hasOwnPrototypes || mayConstruct(analysis, text) ? undefined : text }
  }).text
}

function mayConstruct(analysis: ClosureAnalysis, text: string): boolean {
  let may = constructs.get(text)
  if (may === undefined) {
    const program = analysis.program()
    may = program === undefined || hasClassOrThis(program)
    setBounded(constructs, text, may, REMEMBERED_MAX)
  }
  return may
}

function hasClassOrThis(root: AnyNode): boolean {
  const nodes = [root]
  for (const node of nodes) {
    if (node.type === 'ClassBody' || node.type === 'ThisExpression') return true
    for (const child of childrenOf(node)) nodes.push(child)
  }
  return false
}
