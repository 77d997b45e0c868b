import { tokenizer, type AnyNode, type MemberExpression } from 'acorn'
import { orUndefined } from '../../../base/fallbacks.ts'
import { childrenOf } from '../../../rdd/index.ts'
import { parseSnippet } from '../snippet-parser.ts'

/** Stands for the name that is being typed. */
const CURSOR = '$cursor$'
const CLOSERS: Readonly<Record<string, string>> = { '(': ')', '[': ']', '{': '}', '${': '}`' }
/** What unfinished code may lack before its closing brackets: the other branch of `a ? b`. */
const ENDINGS = ['', ' : 0']

export interface CursorSyntax {
  /** `words.` in `words.ta`. */
  member: MemberExpression
  /** The nodes around it, from the program inwards. */
  ancestors: AnyNode[]
}

/**
 * Parses unfinished code that ends with a dot, after closing its brackets. If that is not enough, only the names before
 * the dot are parsed. Undefined in a string or a comment.
 */
export function syntaxAtEnd(code: string): CursorSyntax | undefined {
  const closers = orUndefined(() => closersOf(code + CURSOR))
  if (closers === undefined) return undefined
  const names = /[\p{ID_Continue}$.]*$/u.exec(code.slice(code.lastIndexOf('\n') + 1))?.[0] ?? ''
  const candidates = [...ENDINGS.map(ending => `${code}${CURSOR}${ending}${closers};`), names + CURSOR]
  for (const candidate of candidates) {
    const program = orUndefined(() => parseSnippet(candidate, 'typed').program)
    if (program !== undefined) return find(program, [])
  }
  return undefined
}

/** @throws SyntaxError in a string or a template */
function closersOf(code: string): string {
  const closers: string[] = []
  for (const { type } of tokenizer(code, { ecmaVersion: 'latest' })) {
    if (Object.hasOwn(CLOSERS, type.label)) closers.push(CLOSERS[type.label]!)
    else if (/^[)\]}]$/.test(type.label)) closers.pop()
  }
  return closers.reverse().join('')
}

function find(node: AnyNode, ancestors: AnyNode[]): CursorSyntax | undefined {
  if (
    node.type === 'MemberExpression' &&
    node.property.type === 'Identifier' &&
    node.property.name === CURSOR
  )
    return { member: node, ancestors }
  const inner = [...ancestors, node]
  return childrenOf(node)
    .values()
    .map(child => find(child, inner))
    .find(found => found !== undefined)
}
